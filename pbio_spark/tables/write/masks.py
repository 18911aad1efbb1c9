"""`MaskingEncoder`: batches -> data items, in a format with masks from the first null on."""

from __future__ import annotations

from collections.abc import Callable

import pyarrow as pa

from pbio_spark.columns import Encoded, Encoder, RecordBuffer
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.options.options import Options


class MaskingEncoder:
    """Goes on in the twin of its format at the first null, unless the options say what becomes of nulls.

    Attributes:
        format: of the batch that was encoded last.
    """

    def __init__(
        self, form: Format, options: Options, make_twin: Callable[[], Format], encoder_of: Callable[[Format], Encoder]
    ) -> None:
        self.format, self._make_twin, self._encoder_of = form, make_twin, encoder_of
        self._may_mask = (options.nulls, options.null_value, options.write_format) == (None, None, None)
        self._encoder: Encoder | None = None
        self._room = RecordBuffer()

    def encode(self, batch: pa.RecordBatch) -> Encoded:
        """The items of a batch, which are valid until the next one. Raises what `Encoder.encode_into` raises."""
        self._room.clear()
        try:
            self._encoder = self._encoder or self._encoder_of(self.format)
            self._encoder.encode_into(batch, self._room)
        except PbioError as error:
            if error.code != "PBIO_CANNOT_BE_NULL" or not self._may_mask:
                raise
            self.format, self._encoder, self._may_mask = self._make_twin(), None, False
            return self.encode(batch)
        return self._room.encoded()
