"""`GivenFormat`: single rows that are submitted with `format=` -> data items that their channel admits."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any

from ecode.support.caching import cached_property
from morph import Rejection
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.publish.admission import Admission
from pbio_spark.engine.columns import Item, RowWriter, SingleConverter
from pbio_spark.engine.reading.value_check import with_row_check
from pbio_spark.formats import Format


class GivenFormat:
    """For a channel as it is at one time. Threads may share one."""

    def __init__(self, info: ChannelInfo, form: Format, writer: RowWriter, admission: Admission) -> None:
        self._info, self._format, self._writer, self._admission = info, form, writer, admission
        self._lock = threading.Lock()

    def encode(self, row: Any) -> tuple[Format, bytes | bytearray]:
        """Raises what `RowWriter.item` and `Admission.admit` raise."""
        item = self._writer.quick_item(row) or self._writer.item(row)
        with self._lock:
            if self._as_channel is not None and self._as_channel(item) is None:
                self._admission.admit(self._info, [self._format], self._writer.items([row]))
        return self._format, item

    @cached_property
    def _as_channel(self) -> Callable[[Item], Any] | None:
        """Reads an item as the channel's type; None if that cannot fail."""
        form, admission = self._format, self._admission
        trial = None if admission.is_safe(self._info, form) else admission.plans(self._info, [form])[0]
        admission.store(form)
        if trial is None:
            return None
        converter = trial.plan.converters[form.id]
        assert not isinstance(converter, Rejection)  # planning raises for it
        return with_row_check(trial.strict_plan, form.id, SingleConverter(converter, has_views=True).convert)
