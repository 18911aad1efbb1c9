"""`PlacedEncoder`: batches -> records of their version, in a format that has room for their values."""

from __future__ import annotations

from copy import copy

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns import Encoded, RecordBuffer, check_readable, format_to_encoder
from pbio_spark.formats.body.opt_info import Nulls
from pbio_spark.formats.merge import extends
from pbio_spark.tables.options.options import Options, machine_of, nulls_of
from pbio_spark.versioning.rows.casts import cast_rows
from pbio_spark.versioning.rows.placement import Placement


class PlacedEncoder:
    """Goes on with masks at the first null, and in the columns' own types at the first value that a field cannot hold;
    unless the options decide that. It pickles with the machine code of its format.

    Attributes:
        format: of the batch that was encoded last.
        has_masked: whether it has met a null, and chosen masks by itself.
    """

    def __init__(self, placement: Placement, options: Options, *, wrap: bool = True) -> None:
        self._options, self._wrap, self.has_masked = options, wrap, False
        self._room: RecordBuffer | None = None
        try:
            self._compile(placement, nulls_of(options))
        except PbioError as error:
            if error.code == "PBIO_UNKNOWN_COLUMN" and placement.exact is not None and not error.hint:
                error.hint = Remedies(
                    "drop the column",
                    Remedy(
                        'in place of {writeFormat}, give {formatName}={}_table and {transforms}=[{{"to": FORMAT, '
                        '"changes": {{}}}}], where FORMAT is the result of evolve, or its ID, and write to a '
                        "folder of its own",
                        placement.name,
                    ),
                    by="; or ",
                )
            raise

    def _compile(self, placement: Placement, nulls: Nulls) -> None:
        options, self._placement, self._nulls = self._options, placement, nulls
        self.format = placement.to_format(nulls, machine_of(options))
        self._encoder = format_to_encoder(
            self.format,
            placement.schema,
            null_value=options.null_value,
            wrap=self._wrap,
            is_complete=options.write_format is not None,
            is_lazy=True,
        ).checked()

    def fork(self) -> PlacedEncoder:
        """An encoder with its own memory, for one task."""
        forked = copy(self)
        forked._room = None
        return forked

    @property
    def may_mask(self) -> bool:
        return (
            not self.has_masked
            and (self._options.nulls, self._options.null_value, self._placement.exact) == (None,) * 3
        )

    def encode(self, batch: pa.RecordBatch) -> Encoded:
        """The records of a batch, which are valid until the next one. Raises what `Encoder.encode_into` raises."""
        batch, self._room = cast_rows(batch, self._placement.schema), self._room or RecordBuffer()
        self._room.clear()
        try:
            self._encoder.encode_into(batch, self._room)
        except PbioError as error:
            if error.code == "PBIO_CANNOT_BE_NULL" and self.may_mask:
                self.has_masked = True
                self._compile(self._placement, "mask")
            elif wider := self._find_wider():
                self._compile(wider, self._nulls)
            else:
                raise
            return self.encode(batch)
        check_readable(self._encoder.plan, batch)
        return self._room.encoded()

    def _find_wider(self) -> Placement | None:
        wider = self._placement.widen()
        if wider is self._placement or wider.record is None or self._options.write_format is not None:
            return None
        return wider if extends(wider.record, self.format.record) else None
