"""The error of a job whose column or version has more than one possible meaning."""

from collections.abc import Sequence

from pbio_spark.base.errors import PbioError, path_to_text


def refusal(
    code: str, reason: str, hint: str, column: str = "", versions: Sequence[str] = (), *, place: str | None = None
) -> PbioError:
    """Return the error, for the caller to raise.

    Args:
        hint: what settles the matter, spelled so that a user can copy it.
        column: the path of the column, with dots; empty if all columns are concerned.
        versions: those that the column may mean, each as `name@N`.
        place: the folder or channel concerned.
    """
    field = path_to_text(column.split(".")) if column else None
    return PbioError(code, reason, file=place, format=" or ".join(versions) or None, field=field, hint=hint)
