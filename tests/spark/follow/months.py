"""A month in which devices log, their files arrive in drawn ways, and a job reads them.

Each day has one event. An ordinary event must neither stop the job nor double a row. A troubled one may stop a strict
job; the operator then follows the hint, and the table must become exact. The job may look at the folder between any
two steps of an event. The clock is the model's, so nothing sleeps.

A failure shows the month's diary. To shorten it, give fewer `events` and `days`.
"""

import logging
import os
import random
import re
import shutil
import time
from collections import Counter
from itertools import count

import pytest

import pbio_spark as pbio
from pbio_spark.tables.api import parse_read
from pbio_spark.tables.file_stream.status import list_statuses
from tests.spark.follow.months_job import NO_RECORD, Ingest
from tests.spark.follow.months_logs import BOOT, Log, encoding_of

MINUTE, HOUR, DAY = 60, 3600, 86400
KEPT = 3
"""How many rotated logs a device keeps."""
WITHOUT_LEFTOVERS = "*[g0-9z]"
"""A glob for the names that end in `.log`, a number or `.gz`."""

ORDINARY = (
    *("rsync", "rsync_append", "rsync_partial", "curl", "cut_upload", "overtake_batch", "restart_device"),
    *("rotate_and_mirror", "rotate_in_folder", "compress", "restore_folder", "move_folder", "archive"),
    "send_late",
)
TROUBLED = (
    *("cut_again", "restore_yesterday", "visible_temporary", "keep_backup"),
    *("send_much_later", "restart_briefly", "restart_twice", "compact"),
)


class CodeCollector(logging.Handler):
    def __init__(self, codes):
        super().__init__(logging.WARNING)
        self.codes = codes

    def emit(self, record):
        self.codes += re.findall(r"PBIO_[A-Z_]+", f"{getattr(record, 'code', '')} {record.getMessage()}")[:1]


class Month:
    """The devices, the folder, the job and its operator. `MonthOfTransfers` has the events.

    Attributes:
        devices: the logs of each, the newest first.
        logged: how often each number has been logged, without those that a device destroyed before they were sent.
        seen: the records that were in a visible file at a run that succeeded. Release 1.7.0 delivers all of these.
        is_exact: whether no row may come twice.
        idle: the devices that may send a log during today's event.
        archived: the rotated logs that have been moved away.
        reports: the codes of the job's errors and warnings.
    """

    def __init__(self, root, seed, *, is_strict, events):
        self.random = choices = random.Random(seed)
        self.root, self.events, self.is_strict = root, events, is_strict
        self.is_ordinary = set(events) <= set(ORDINARY)
        self.is_exact = is_strict or self.is_ordinary
        kind = ("ffs", "structs", "frames")[seed % 3]
        is_nightly, self.is_packed = seed // 3 % 2 == 0, seed // 6 % 3 == 2
        self.boot_records, self.is_dated = choices.choice([0, 1, 2]), choices.random() < 0.4
        self.encoding = encoding_of(kind)
        (root / "in").mkdir()
        self.job = Ingest(root, root / "in", is_nightly, choices.random() < 0.5, **self.encoding.options)
        self.job.options |= {} if is_strict else {"strict": False}
        self.now = time.time() + DAY
        self.numbers, self.serials = count(100), count(10)
        self.logged, self.seen, self.reports, self.archived = Counter(), set(), [], []
        self.devices = [[self.begin_log(f"d{number}.log")] for number in range(3)]
        self.idle, self.is_rotating_cut_upload = [], False
        self.diary = [f"{kind}, {is_nightly=}, {is_strict=}, {self.is_packed=}, {self.boot_records=}"]
        self.diary.append(f"the job has {list(self.job.options)}")

    def live(self, days=30):
        with pytest.MonkeyPatch.context() as patches:
            patches.setattr(time, "time", lambda: self.now)
            patches.setattr(time, "monotonic", lambda: self.now)
            patches.setattr(time, "sleep", lambda seconds: None)
            patches.setattr(logging.getLogger("pbio_spark"), "handlers", [CodeCollector(self.reports)])
            try:
                self.send_all()
                self.night()
                for _ in range(days):
                    self.day(self.random.choice(self.events))
                self.finish()
            except Exception as error:
                error.add_note("\n".join(self.diary))
                raise

    def day(self, event):
        device, *self.idle = self.random.sample(self.devices, len(self.devices))
        self.diary.append(f"== {event}")
        getattr(self, event)(device)
        self.idle = []
        self.night()

    def finish(self):
        self.diary.append("== the end")
        self.linger()
        lost = self.seen - self.job.table.keys()
        assert not lost, f"records that release 1.7.0 delivers are lost: {sorted(lost)}"
        self.send_all()
        self.linger()
        assert not self.logged - self.job.table, f"records are lost: {sorted(self.logged - self.job.table)}"

    # The devices

    def begin_log(self, name, records=None):
        log = Log(name, [BOOT] * self.boot_records, self.now, self.is_packed)
        self.logged.update(log.numbers)
        return self.grow(log, records or self.random.randint(4, 24))

    def grow(self, log, records=None):
        numbers = [next(self.numbers) for _ in range(records or self.random.choice([1, 2, 5, 20, 60]))]
        log.numbers += numbers
        self.logged.update(numbers)
        self.now += 1
        log.modified = self.now
        return log

    def bytes_of(self, log):
        return self.encoding.encode(log.numbers, log.is_packed)

    def list_logs(self):
        return [log for device in self.devices for log in device if not log.is_archived]

    # The folder

    def write(self, name, data, modified=None):
        """Give a file these bytes, in place if it exists."""
        self.now += 1
        path = self.job.folder / name
        path.write_bytes(data)
        os.utime(path, (modified or self.now,) * 2)
        numbers = self.encoding.decode(data)
        shown = numbers if len(numbers) < 4 else f"[{numbers[0]}, {numbers[1]} .. {numbers[-1]}]"
        self.diary.append(
            f"write {name}: {len(data)} bytes, {len(numbers)} records {shown}{', old time' * bool(modified)}"
        )

    def rename(self, name, new_name):
        (self.job.folder / name).replace(self.job.folder / new_name)
        self.diary.append(f"rename {name} to {new_name}")

    def remove(self, name):
        (self.job.folder / name).unlink(missing_ok=True)
        self.diary.append(f"remove {name}")

    def send(self, log):
        """As rsync does it: under a hidden name, and with the time of the device."""
        self.write(".part", self.bytes_of(log), log.modified)
        self.rename(".part", log.file_name)

    def has_arrived(self, log):
        path = self.job.folder / log.file_name
        return path.exists() and path.read_bytes() == self.bytes_of(log)

    def send_all(self):
        for log in self.list_logs():
            if not self.has_arrived(log):
                self.send(log)

    def list_visible(self):
        return sorted(path for path in self.job.folder.iterdir() if not path.name.startswith((".", "_")))

    def snapshot(self):
        return [(path.name, path.read_bytes(), path.stat().st_mtime) for path in self.list_visible()]

    def list_compacted(self):
        return [path for path in self.list_visible() if path.name.startswith("part-")]

    # The job

    def run(self):
        """Let the job deliver what it can, and return the error that stops it."""
        planned = self.job.planned
        sees_all = not (self.job.is_nightly and self.job.reader)  # A run reads what was there when it began.
        before = self.job.table.total()
        try:
            self.job.run()
        except pbio.PbioError as error:
            self.note_stop(error, planned)
            return error
        finally:
            self.diary.append(f"RUN: {self.job.table.total() - before} rows")
        if self.is_exact:
            assert NO_RECORD not in self.job.table, "a row is no record"
            assert not (twice := self.job.table - self.logged), f"records have come twice: {sorted(twice)}"
        if sees_all and not self.list_compacted():
            self.seen.update(number for _, data, _ in self.snapshot() for number in self.encoding.decode(data))
        return None

    def note_stop(self, error, planned):
        """`planned` is the end of the batch that was open before the job went on."""
        self.diary.append(f"STOP: {error}")
        assert error.hint, f"{error.code} has no hint"
        # No task can read rows that a transfer has taken away since they were planned. The scheduler tries again.
        is_overtaken = planned is not None and planned is self.job.planned and error.code == "PBIO_ROWS_GONE"
        # Nor can a look tell a cut upload that has just been rotated away from a short log that is lost.
        is_overtaken |= self.is_rotating_cut_upload and error.code == "PBIO_ROWS_GONE"
        if not is_overtaken:
            assert not self.is_ordinary, f"ordinary transfers have stopped the job with {error.code}"
            assert self.is_strict, f"a job without strict has stopped with {error.code}"
        self.reports.append(error.code)

    def plan_only(self):
        """Plan a batch that is read after the next step, by this run or, after a crash, by the next."""
        planned = self.job.planned
        has_tasks, crashes = self.random.choices([False, True], k=2)
        self.diary.append(f"PLAN: {has_tasks=}, {crashes=}")
        try:
            crashes |= not self.job.plan(has_tasks) and self.job.is_nightly
        except pbio.PbioError as error:
            self.note_stop(error, planned)
            crashes = True
        if crashes:
            self.job.stop()

    def pause(self):
        """A moment between two steps of an event, in which another device may send, and the job may look."""
        self.now += self.random.choice([1, 3, 10])
        if self.idle and self.random.random() < 0.2:
            self.send(self.grow(self.random.choice(self.idle)[0]))
        roll = self.random.random()
        if roll < 0.08:
            self.plan_only()
        elif roll < 0.15:
            self.list_read()
        elif roll < (0.55 if self.job.is_nightly else 0.9):
            self.run()

    def wait(self, seconds):
        self.now += seconds
        self.diary.append(f"wait {seconds} s")

    def night(self):
        """The job runs when nothing is under way, and the operator helps it if it stops."""
        if self.job.is_nightly and self.job.reader:
            self.run()
        self.now += MINUTE
        for _ in range(8):
            if (error := self.run()) is None:
                break
            self.follow_hint(error)
        else:
            raise AssertionError(f"following the hint of {error.code} does not help")
        for_one_run = [self.job.options.pop(name, None) for name in ("acceptDoubts", "ignoreMissingFiles")]
        if any(for_one_run) or self.random.random() < 0.1:
            self.job.stop()
        self.wait(DAY)

    def linger(self):
        """Nothing changes for two nights."""
        self.night()
        self.night()

    def list_read(self):
        """The names of the files that `pbio stream status` calls read, which must be whole and delivered."""
        (folder,), options = parse_read(self.job.folder, self.encoding.options)
        statuses = list_statuses(str(self.job.checkpoint), folder, options)
        read = [os.path.basename(status.path) for status in statuses if status.state == "read"]
        self.diary.append(f"STATUS: read are {read}")
        for name in read:
            data = (self.job.folder / name).read_bytes()
            numbers = self.encoding.decode(data)
            assert set(numbers) <= self.job.table.keys(), f"the status is read, but there are unread records: {name}"
            assert data == self.encoding.encode(numbers, data[:2] == b"\x1f\x8b"), (
                f"the status is read, but cut: {name}"
            )
        return read

    # The operator

    def follow_hint(self, error):
        if self.list_compacted():
            self.follow_hint_after_overwrite(error)
            return
        if error.code == "PBIO_ROWS_GONE":
            self.bring_back(error)
            return
        assert error.code == "PBIO_READ_AGAIN", f"the operator does not expect {error.code}"
        # Of a log and its backup, the error names both, and the operator knows which one is the copy.
        backups = [path.name for path in self.list_visible() if path.name.endswith("~") and str(path) in error.reason]
        name = backups[0] if backups else os.path.basename(error.file)
        log = next((log for log in self.list_logs() if log.file_name == name), None)
        if log is None and name.endswith(("~", ".filepart")) and self.random.random() < 0.3:
            self.give_option(error, "pathGlobFilter", WITHOUT_LEFTOVERS)
        elif log is None:
            self.remove(name)
        elif not self.has_arrived(log):
            self.send(log)
        else:
            is_new = self.job.table.keys().isdisjoint(set(log.numbers) - {BOOT})
            assert is_new, "no hint leads to an exact table, since the log is whole and was read in part"
            self.accept(error, "repeats")

    def follow_hint_after_overwrite(self, error):
        if error.code == "PBIO_ROWS_GONE":  # The rows of a planned batch are in the new files.
            self.give_option(error, "ignoreMissingFiles", "true")
            return
        assert "a new checkpoint, a new table" in error.hint
        self.diary.append("renew the job")
        self.job.renew()
        self.logged = Counter(pbio.read_arrow(self.job.folder)["n"].to_pylist())
        self.seen, self.archived = set(), []

    def bring_back(self, error):
        if all(map(self.has_arrived, self.list_logs())):
            self.accept(error, "vanished")
        self.send_all()

    def accept(self, error, name):
        accepted = ",".join(filter(None, (self.job.options.get("acceptDoubts"), name)))
        assert f"acceptDoubts={accepted}" in error.hint, f"the hint of {error.code} lacks acceptDoubts={name}"
        self.give_option(error, "acceptDoubts", accepted)

    def give_option(self, error, option, value):
        assert option in error.hint, f"the hint of {error.code} lacks {option}"
        self.diary.append(f"give {option}={value}")
        self.job.options[option] = value


class MonthOfTransfers(Month):
    """The events. Each gets the logs of one device, and lets the job look between its steps."""

    def draw_cuts(self, data, most=3):
        """Some lengths at which a transfer is seen, ascending."""
        sizes = [0, *(self.random.randrange(len(data)) for _ in range(4))]
        return sorted(self.random.sample(sizes, self.random.randint(1, most)))

    def upload(self, name, data, *, is_cut=False):
        """Write a file in place from its start, as `curl -o` and `sftp put` do."""
        for size in self.draw_cuts(data):
            self.write(name, data[:size])
            self.pause()
        if not is_cut:
            self.write(name, data)

    def send_somehow(self, log):
        if self.random.random() < 0.5:
            self.send(log)
        else:
            self.upload(log.file_name, self.bytes_of(log))

    def retry_later(self):
        """The sender tries again before the job has seen its file unchanged for ten minutes."""
        self.wait(12 * HOUR if self.job.is_nightly and self.job.reader is None else 2 * MINUTE)

    def shift_names(self, device):
        """Rotate the logs on a device. Return their former names, the oldest log first."""
        former = [(log, log.file_name) for log in reversed(device)]
        stem = device[0].name
        if self.is_dated:
            device[0].name = f"{stem}.202701{next(self.serials)}"
        else:
            for number, log in enumerate(device, 1):
                log.name = f"{stem}.{number}"
        device.insert(0, self.begin_log(stem))
        return former

    def drop_oldest(self, device):
        if len(device) > KEPT and not (oldest := device.pop()).is_archived:
            self.remove(oldest.file_name)

    # Ordinary events

    def rsync(self, device):
        data = self.bytes_of(self.grow(device[0]))
        self.write(".part", data[: self.draw_cuts(data)[0]])
        self.pause()
        self.send(device[0])

    def rsync_append(self, device):
        before, data = self.bytes_of(device[0]), self.bytes_of(self.grow(device[0]))
        for size in self.draw_cuts(data):
            if size > len(before):
                self.write(device[0].file_name, data[:size])
                self.pause()
        self.write(device[0].file_name, data, device[0].modified)

    def rsync_partial(self, device):
        """A killed rsync puts what it has in the place of the file."""
        data = self.bytes_of(self.grow(device[0]))
        self.write(".part", data[: self.draw_cuts(data)[-1]])
        self.rename(".part", device[0].file_name)
        self.pause()
        self.retry_later()
        self.send(device[0])

    def curl(self, device):
        data = self.bytes_of(self.grow(device[0]) if self.random.random() < 0.8 else device[0])
        self.upload(device[0].file_name, data)

    def overtake_batch(self, device):
        """A log is sent again, or rotated, between the planning of a batch and its tasks."""
        self.send_somehow(self.grow(device[0]))
        self.plan_only()
        self.random.choice([self.curl, self.rsync_partial, self.rotate_and_mirror, self.rotate_in_folder])(device)

    def cut_upload(self, device):
        """The first upload of a log is cut, and stays so for days."""
        log = self.begin_log(f"visitor{next(self.serials)}.log")
        self.upload(log.file_name, self.bytes_of(log), is_cut=True)
        self.linger()
        self.send_somehow(log)
        self.night()
        self.remove(log.file_name)

    def send_late(self, device):
        """A new log arrives with the time at which it was written."""
        log = self.begin_log(f"visitor{next(self.serials)}.log")
        log.modified -= self.random.choice([9, 400]) * DAY
        self.send(log)
        self.night()
        self.remove(log.file_name)

    def restart_device(self, device):
        device[0] = self.begin_log(device[0].name)
        self.send_somehow(device[0])

    def rotate_and_mirror(self, device):
        self.drop_oldest(device)
        if self.random.random() < 0.7:
            self.grow(device[0])
        self.is_rotating_cut_upload = bool((self.job.done or {}).get("waiting"))
        former = self.shift_names(device)
        moved = [log for log, name in former if name != log.file_name and not log.is_archived]
        for log in [*moved, device[0]][:: self.random.choice([1, -1])]:
            self.send(log)
            self.pause()
        self.is_rotating_cut_upload = False
        for name in sorted({name for _, name in former} - {log.file_name for log in self.list_logs()}):
            self.remove(name)

    def rotate_in_folder(self, device):
        """The device writes into the folder itself, and logrotate renames its logs."""
        self.drop_oldest(device)
        self.write(device[0].file_name, self.bytes_of(self.grow(device[0])))
        for log, name in self.shift_names(device):
            if not log.is_archived and name != log.file_name:
                self.pause()
                self.rename(name, log.file_name)
        self.upload(device[0].file_name, self.bytes_of(device[0]))

    def compress(self, device):
        for log in device[1:]:
            if not (log.is_packed or log.is_archived):
                log.is_packed = True
                self.upload(log.file_name, self.bytes_of(log))
                self.write(log.file_name, self.bytes_of(log), (self.job.folder / log.name).stat().st_mtime)
                self.pause()
                self.remove(log.name)

    def fill_folder(self, files):
        """Copy files into the folder, with or without their times. The job may see a part of them."""
        self.idle, keeps_times = [], self.random.random() < 0.7
        half = self.random.randrange(2 * len(files))
        for number, (name, data, modified) in enumerate(self.random.sample(files, len(files))):
            if number == half:
                self.pause()
            self.write(name, data, modified if keeps_times else None)

    def empty_folder(self):
        shutil.rmtree(self.job.folder)
        self.job.folder.mkdir()
        self.diary.append("empty the folder")

    def restore_folder(self, device):
        files = self.snapshot()
        self.empty_folder()
        self.fill_folder(files)

    def move_folder(self, device):
        files, old = self.snapshot(), self.job.folder
        self.job.stop()
        self.job.folder = self.root / f"in{next(self.serials)}"
        self.diary.append("move the folder")
        if self.random.random() < 0.3:
            old.rename(self.job.folder)
        else:
            self.job.folder.mkdir()
            self.fill_folder(files)
            shutil.rmtree(old)

    def archive(self, device):
        """The files that are read are moved away. Those that devices still write are sent again the next day."""
        self.send(self.grow(device[0]))
        self.pause()
        read = self.list_read()
        for log in self.list_logs():
            if log.file_name in read:
                self.remove(log.file_name)
                if all(log is not logs[0] for logs in self.devices):
                    log.is_archived = True
                    self.archived.append(Log(log.name, log.numbers, log.modified, log.is_packed))
        self.idle = []
        self.night()
        for logs in self.devices:
            self.send_somehow(self.grow(logs[0]) if self.random.random() < 0.7 else logs[0])

    # Troubled events

    def cut_again(self, device):
        data = self.bytes_of(self.grow(device[0]))
        for size in reversed(self.draw_cuts(data, most=2)):
            self.write(device[0].file_name, data[:size])
            self.pause()
            self.wait(HOUR)
            self.pause()
        self.linger()
        self.send_all()

    def restore_yesterday(self, device):
        files = self.snapshot()
        self.send(self.grow(device[0]))
        self.night()
        self.empty_folder()
        self.fill_folder(files)
        self.random.choice([self.pause, self.linger])()
        self.send_somehow(device[0])

    def visible_temporary(self, device):
        log = self.grow(device[0])
        name = f"{log.file_name}.filepart"
        if self.random.random() < 0.5:
            self.upload(name, self.bytes_of(log), is_cut=True)
            self.random.choice([self.pause, self.linger])()
        self.upload(name, self.bytes_of(log))
        self.pause()
        self.rename(name, log.file_name)

    def keep_backup(self, device):
        """As `rsync --backup` does."""
        log = self.grow(device[0])
        self.rename(log.file_name, f"{log.file_name}~")
        self.send(log)
        self.linger()
        self.night()

    def send_much_later(self, device):
        if not self.archived:
            return
        log = self.random.choice(self.archived)
        self.wait(8 * DAY)
        self.send(self.grow(device[0]))
        self.night()
        if not (self.job.folder / log.file_name).exists():
            self.send_somehow(log)
            self.linger()
            self.remove(log.file_name)

    def compact(self, device):
        """The folder is overwritten by its own rows, once or twice. Then these go, and all devices begin new logs."""
        if "cHeader" in self.encoding.options:
            return
        self.send(self.grow(device[0]))
        self.idle = []
        self.pause()
        logs, folder = {log.file_name for log in self.list_logs()}, self.job.folder
        for number, path in enumerate(self.list_visible()):
            if path.name in logs:
                self.rename(path.name, f"{number}.ffs" + ".gz" * path.name.endswith(".gz"))
            else:
                self.remove(path.name)
        self.job.options.pop("pathGlobFilter", None)
        self.job.stop()
        self.pause()
        for size in self.random.sample([7, 50, 10_000], self.random.randint(1, 2)):
            self.diary.append(f"overwrite the folder by files of {size} records")
            pbio.write(pbio.scan(folder), folder, mode="overwrite", maxRecordsPerFile=size)
        self.devices = []
        self.linger()
        assert not Counter(pbio.read_arrow(folder)["n"].to_pylist()) - self.job.table, "compacted records are lost"
        for path in self.list_compacted():
            self.remove(path.name)
        self.devices = [[self.begin_log(f"d{next(self.serials)}.log")] for _ in range(3)]
        self.send_all()

    def restart_briefly(self, device):
        """The new log stays so short that it may be taken for the start of the old one."""
        device[0] = self.begin_log(device[0].name, records=self.random.randint(1, 2))
        self.send_somehow(device[0])
        self.linger()
        self.night()

    def restart_twice(self, device):
        """A short log is there for one run.

        If it begins like the log before it, it looks like a cut upload of that one, and waits. This is the one case in
        which a job without `strict` misses a record that release 1.7.0 delivers, and it must say so.
        """
        brief = self.begin_log(device[0].name, records=1)
        self.send(brief)
        earlier = len(self.reports)
        has_stopped = self.run() is not None
        self.wait(DAY)
        self.restart_device(device)
        self.linger()
        if brief.numbers[-1] not in self.job.table:
            assert has_stopped or "PBIO_ROWS_GONE" in self.reports[earlier:], "a log has been lost in silence"
            self.seen.discard(brief.numbers[-1])
            self.logged -= Counter(brief.numbers)
