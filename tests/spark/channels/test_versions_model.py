"""The state machine of channels, with a random history: programs never change, and get what the model allows."""

import asyncio
from random import Random
from tempfile import TemporaryDirectory

import pyarrow as pa
import pytest
from hypothesis import Phase, note, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule

import pbio_spark as pbio
from tests.channels import sensors
from tests.connectors.gateways.grid.spaces import archive, serving
from tests.evolution import model
from tests.evolution.folders import to_schema
from tests.evolution.histories import History, list_numbers, spell_step
from tests.evolution.reads import flatten, is_same
from tests.selection import LONG
from tests.spark.channels import test_channel_model as durable

PROGRAMS = st.integers(0, 59)
LENIENT = {"mode": "DROPMALFORMED", "on_reject": "drop", "on_unfilled": "ignore", "fail_on_loss": False}


class Program:
    """It is written for one version. It subscribes, gives code to the sources, and derives two channels in a row.

    Attributes:
        numbers: the fields that its code copies; a channel would refuse a version that gives one up.
        next: the ID of the first event that it has not read.
    """

    def __init__(self, root, version, form, first, known):
        self.root, self.version, self.format, self.next = root, version, form, first
        routes = [route for other in known for route in model.find_routes(other, version, known)]
        lasting = (path for path in list_numbers(version.fields) if all(model.is_filled(path, way) for way in routes))
        self.numbers = ["id", *lasting]
        self.start(is_named=True)

    def start(self, is_named):
        space, name = pbio.ChannelSpace.open(self.root, concentrator="off"), self.version.label
        self.channel = space.create_channel("readings", self.format, exist_ok=True)
        handle = self.channel if is_named else space.channel("readings")
        forms = {False: "output.{0} = input.{0};", True: "output.{0} = input.{0} ? *input.{0} : 0;"}
        copies = " ".join(forms[self.version.fields[path].is_nullable].format(path) for path in self.numbers)
        code = pbio.Modulator(
            transform=f"{{ {copies} return 1; }}", type={"copy": dict.fromkeys(self.numbers, "float64")}
        )
        filtered = space.derive_channel(f"all {name}", handle, filter="{ return input.id >= 0; }", exist_ok=True)
        below = space.derive_channel(f"copies {name}", filtered, code, exist_ok=True)
        self.whole = [channel.subscribe(name=name, **LENIENT) for channel in (handle, filtered)]
        self.copied = [below.subscribe(name=name, **LENIENT), handle.subscribe(name=name, modulator=code, **LENIENT)]


class Programs(RuleBasedStateMachine):
    """
    Attributes:
        formats: of the versions that the channel has had.
        records: the version and the values of each event, by its ID.
    """

    @initialize(seed=st.integers(0, 10_000))
    def create(self, seed):
        self.history, self.chance, self.records = History(seed), Random(seed), []
        note(str(self.history))
        first, *self.waiting = self.history.versions
        self.formats = {first: pbio.Format.of(self.history.to_json(first.fields))}
        self.programs = [Program(self.root, first, self.formats[first], 0, self.history.versions)]

    def open_space(self):
        return pbio.ChannelSpace.open(self.root, concentrator="off")

    def choose(self, number):
        return self.programs[number % len(self.programs)]

    @precondition(lambda self: self.waiting)
    @rule(is_deployed=st.booleans())
    def take_a_step(self, is_deployed):
        version, present = self.waiting.pop(0), list(self.formats)[-1]
        if not self.formats.keys() >= version.steps.keys():
            return
        form = pbio.Format.of(self.history.to_json(version.fields, suffix=version.label))
        only_adds = (
            list(version.steps) == [present]
            and present.fields.items() < version.fields.items()
            and spell_step(present, version.steps[present]) == {"changes": {}}
        )
        if not (only_adds and self.history.owns_type(version)):
            for parent, step in version.steps.items():
                sources, arguments = (
                    {path for rule in step.changes.values() for path in rule.inputs},
                    spell_step(parent, step),
                )
                empty = dict.fromkeys(sorted(sources - model.find_rules(parent, version).keys()))
                form = pbio.evolve(
                    self.formats[parent],
                    form,
                    changes=arguments["changes"],
                    upgrade=empty | arguments.get("upgrade", {}),
                    strict=False,  # drawn steps may cut off a fraction
                )
        try:
            self.open_space().evolve_channel("readings", form)
        except pbio.PbioError as error:
            if error.code not in ("PBIO_CANNOT_EVOLVE", "PBIO_HISTORY_CHANGED") or not self.may_refuse(
                present, version
            ):
                raise
            return
        self.formats[version] = form
        if is_deployed:
            self.deploy()

    def may_refuse(self, present, version):
        """If it is a branch, or cannot hold a kept event."""
        known = [*self.formats, version]
        outcomes = (
            model.read_field(values, writer, version, path, known)
            for writer, values in self.records
            for path in version.fields
        )
        return present not in version.steps or any(model.FAILS in allowed for allowed in outcomes)

    @precondition(lambda self: len(self.programs) < len(self.formats))
    @rule()
    def deploy(self):
        """The program of a version, which may be superseded by now."""
        version = next(known for known in self.formats if all(known is not other.version for other in self.programs))
        self.programs.append(
            Program(self.root, version, self.formats[version], len(self.records), self.history.versions)
        )

    @rule(number=PROGRAMS, is_named=st.booleans())
    def restart_program(self, number, is_named):
        self.choose(number).start(is_named)

    @rule(number=PROGRAMS, way=st.sampled_from(["row", "sender", "columns", "gateway"]))
    def publish(self, number, way):
        program = self.choose(number)
        version, channel, latest = program.version, program.channel, list(self.formats)[-1]
        values = self.history.draw_record(
            self.chance, version, len(self.records), "nowhere" if way == "gateway" else "declared"
        )
        if any(model.FAILS in outcomes for outcomes in self.allow(version, values, latest).values()):
            return
        row = self.history.to_row(values)
        if way == "gateway" and self.is_told_by_elements(version):
            assert asyncio.run(self.hand_over(program, row)) is None
        elif way == "columns":
            channel.submit(pa.Table.from_pylist([row], to_schema(version.fields)))
        elif way == "sender":
            with channel.sender() as sender:
                sender.send(row)
        else:
            channel.submit({name: value for name, value in row.items() if value is not None})
        self.records.append((version, values))

    def is_told_by_elements(self, version):
        def fits(other):
            return all(
                path in other.fields and len({field.unit, other.fields[path].unit} - {None}) < 2
                for path, field in version.fields.items()
            )

        return list(filter(fits, self.formats)) == [version]

    async def hand_over(self, program, row):
        async with serving(self.open_space(), archive="readings") as address:
            return await archive(address, "readings", program.format.record, [row])

    def allow(self, writer, values, reader):
        return {path: model.read_field(values, writer, reader, path, list(self.formats)) for path in reader.fields}

    def check(self, rows, reader, paths, first=0, *, is_copy=False):
        """Each event comes once and in order, unless it may fail. Code reads a null as zero."""
        ids = [int(row["id"]) for row in rows]
        assert ids == sorted(set(ids) & set(range(first, len(self.records))))
        by_id = dict(zip(ids, map(flatten, rows), strict=True))
        for writer, values in self.records[first:]:
            allowed, row = self.allow(writer, values, reader), by_id.get(values["id"])
            assert row or any(model.FAILS in outcomes for outcomes in allowed.values()), (writer, reader, values)
            for path in paths if row else ():
                outcomes = [0 if is_copy and outcome is None else outcome for outcome in allowed[path]]
                assert any(is_same(path, row.get(path), outcome) for outcome in outcomes), (
                    writer,
                    reader,
                    values,
                    row,
                    path,
                    outcomes,
                )

    @rule(number=PROGRAMS)
    def read(self, number):
        program = self.choose(number)
        for subscription in (*program.whole, *program.copied):
            rows, is_copy = [event.values for event in subscription.events()], subscription in program.copied
            paths = program.numbers if is_copy else program.version.fields
            self.check(rows, program.version, paths, program.next, is_copy=is_copy)
            subscription.acknowledge()
        program.next = len(self.records)

    def read_all(self):
        for number in range(len(self.programs)):
            self.publish(number, "row")
        for number in range(len(self.programs)):
            self.read(number)
        latest = list(self.formats)[-1]
        table = pbio.read_arrow(self.root, channel="readings", readerFormat=self.formats[latest], onUnfilled="ignore")
        self.check(table.to_pylist(), latest, latest.fields)


class EvolvingChannels(durable.Channel, Programs):
    """Both machines in one space, so that programs also meet checkpoints, compaction, vacuum and jumping clocks."""

    def teardown(self):
        try:
            if hasattr(self, "programs"):
                while self.waiting:
                    self.take_a_step(is_deployed=True)
                self.read_all()
        finally:
            super().teardown()


TestEvolvingChannels = pytest.mark.machine_code(EvolvingChannels.TestCase)
TestEvolvingChannels.settings = settings(
    max_examples=40 if LONG else 2, stateful_step_count=120 if LONG else 60, phases=[Phase.generate]
)


class StartingPrograms(RuleBasedStateMachine):
    """Programs of three versions start, upgrade and roll back in any order, with filters that they share.

    Attributes:
        programs: by name, the version, the handle and the subscriptions.
        unread: by name, the number and the site of each event since the program's first start or last read.
    """

    names = st.sampled_from("abc")

    def __init__(self):
        super().__init__()
        self.folder, self.programs, self.unread, self.count = TemporaryDirectory(), {}, {}, 0

    @rule(name=names, version=st.integers(1, 3), evolves=st.booleans())
    def start(self, name, version, evolves):
        space, form = pbio.ChannelSpace.create(self.folder.name, exist_ok=True), sensors.VERSIONS[version - 1]
        channel, code = space.create_channel("sensors", form, exist_ok=True), "{ return input.n >= 0; }"
        if evolves:
            space.evolve_channel(channel, form)
        shared = space.derive_channel("shared", channel, filter=code, exist_ok=True)
        boils = f"{{ return input.temp == {sensors.row(version, 0)['temp']}; }}"
        own = space.derive_channel(f"boiling {version}", shared, filter=boils, exist_ok=True)
        below = space.derive_channel(f"below {name}", shared, filter=code, exist_ok=True)
        subscriptions = [handle.subscribe(name=name) for handle in (channel, shared, below)]
        subscriptions.append(channel.subscribe(name=name, modulator=pbio.Modulator(filter=code)))
        self.programs[name] = version, channel, subscriptions, own.subscribe()
        self.unread.setdefault(name, [])

    @rule(name=names)
    def publish(self, name):
        if name in self.programs:
            version, channel, *_ = self.programs[name]
            self.count += 1
            channel.submit(sensors.row(version, self.count))
            event = self.count, None if version == 1 else "roof"
            for reader, (version, *_, boiling) in self.programs.items():
                self.unread[reader].append(event)
                assert [arrived.values for arrived in boiling.events()] == [sensors.row(version, *event)]

    @rule(name=names)
    def read(self, name):
        if name in self.programs:
            version, _, subscriptions, _ = self.programs[name]
            rows, self.unread[name] = [sensors.row(version, *event) for event in self.unread[name]], []
            for subscription in subscriptions:
                assert [event.values for event in subscription.events()] == rows
                subscription.acknowledge()

    def teardown(self):
        with self.folder:
            for name in self.programs:
                self.publish(name)
                self.read(name)


TestStartingPrograms = pytest.mark.machine_code(StartingPrograms.TestCase)
TestStartingPrograms.settings = settings(
    max_examples=100 if LONG else 6, stateful_step_count=20, phases=[Phase.generate]
)
