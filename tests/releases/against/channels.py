"""Draws programs that use a channel which the release has filled, while another program may evolve it."""

import pbio_spark as pbio
from tests.releases.against.jobs import Job
from tests.releases.against.outcomes import Outcome
from tests.releases.against.trips import by_id, describe, list_meant

USES = ("subscribe", "subscribe", "filter", "submit", "resume", "resume", "derive", "feed")
NEW_ID = 11


class ChannelUse(Job):
    """
    Attributes:
        stored: the versions through which the release has taken the channel. Each has sent one trip.
        version: the one that the program was written for.
        is_handle_named: whether the program opens the channel with that version, or only by its name.
        naming: how its handler or its `submit` names the version.
        coming: the version to which another program evolves the channel while the handle is open, or None.
        use: to `resume` is to be a named subscriber of the release; to `feed` is to submit to the parent of a channel
            that the release has derived.
    """

    version_options = ("format", "handle")
    options = ("format", "on_unfilled")

    def __init__(self, seed):
        super().__init__(seed)
        choose = self.random.choice
        self.versions = choose([one for one in self.versions[1:] if one.is_linked] or self.versions[:1]).lineage
        count = self.random.randint(1, len(self.versions))
        self.stored = self.versions[:count]
        self.coming = choose((None, *self.versions[count : count + 1] * 3))
        self.use = choose(USES)
        self.version = choose(self.stored)
        self.is_handle_named = choose((False, True))
        self.naming = choose(("Format", "ID", "type", "number", "nothing", "nothing", "nothing", "nothing"))
        if self.use == "derive":
            self.naming = "nothing"
        if self.use in ("filter", "derive", "submit") and self.naming == "nothing" and not self.is_handle_named:
            self.version = self.stored[-1]

    @property
    def _filter(self):
        """Code that passes all trips but the first."""
        first = self.version.show(1)
        tests = (
            f"input.{name} > {first[name] * 1.5} && input.{name} < {first[name] * 12}" for name in ("length", "load")
        )
        return f"{{ return {' && '.join(tests)}; }}"

    def prepare(self, folder):
        """The subscriber and the derived channel begin when the program's version is the channel's type."""
        space = pbio.ChannelSpace.create(folder, concentrator="off")
        for id_, version in enumerate(self.stored, 1):
            channel = space.create_channel("trips", version.format, exist_ok=True)
            if version == self.version and self.use == "resume":
                self._receive(self._open(folder), self.version.spell(self.naming), name="audit")
            if version == self.version and self.use == "feed":
                space.derive_channel("long", self._open(folder), filter=self._filter)
            channel.submit(version.show(id_))

    def run(self, folder, format=None, handle=None, **options):  # noqa: A002
        handle = self._open(folder, handle)
        name = format or self.version.spell(self.naming)
        ids = [*range(1, len(self.stored) + 1)]
        if self.coming:
            other = pbio.ChannelSpace.open(folder, concentrator="off").evolve_channel("trips", self.coming.format)
            ids.append(len(ids) + 1)
            other.submit(self.coming.show(ids[-1]), producer="other", sequence=0)
        since = [id_ for id_ in ids if id_ >= len(self.version.lineage)]
        match self.use:
            case "subscribe":
                return self._judge(self._receive(handle, name, **options), ids, name)
            case "filter":
                return self._judge(self._receive(handle, name, filter=self._filter, **options), ids[1:], name)
            case "resume":
                return self._judge(self._receive(handle, name, name="audit", **options), since, name)
            case "submit":
                handle.submit(self.version.show(NEW_ID), format=name)
                return self._read_back(folder, "trips", [*ids, NEW_ID])
            case "derive":
                handle.space.derive_channel("long", handle, filter=self._filter)
                since = []
        for id_ in (1, NEW_ID):
            handle.submit(self.stored[-1].show(id_), format=self.stored[-1].format)
        return self._read_back(folder, "long", [*(id_ for id_ in since if id_ > 1), NEW_ID])

    def _open(self, folder, id_=None):
        space = pbio.ChannelSpace.open(folder, concentrator="off")
        if id_ or self.is_handle_named:
            return space.create_channel("trips", id_ or self.version.format, exist_ok=True)
        return space.channel("trips")

    def _receive(self, handle, type_, /, **options):
        rows = []
        key = pbio.Format.of(type_) if isinstance(type_, dict) else type_

        def keep(event):
            rows.append(dict(event.values))

        with handle.subscribe({key: keep} if key else keep, start="earliest", **options) as subscription:
            subscription.run()
        return rows

    def _judge(self, rows, ids, name):
        """A subscriber that names no version must get its handle's, or the one that it had before."""
        if name:
            meant = list_meant(self.versions, self.version, name)
        else:
            meant = [self.version if self.is_handle_named or self.use == "resume" else self.stored[-1]]
        return Outcome(by_id(rows), any(one.accepts(rows, ids) for one in meant))

    def _read_back(self, folder, channel, ids):
        first = self.versions[0]
        options = {"readerFormat": first.format, "strict": False, "onUnfilled": "ignore"}
        rows = pbio.read_arrow(folder, channel=channel, **options).to_pylist()
        return Outcome(by_id(rows), first.accepts(rows, ids))

    def __str__(self):
        handle = "named" if self.is_handle_named else "plain"
        program = f"{self.use} as {self.version} by {self.naming} on a {handle} handle"
        return f"{program} of {describe(self.stored)}, evolving to {self.coming}"
