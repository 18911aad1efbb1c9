"""Drawn hand-written programs over numbers that may be null, and a plain model of what they compute."""

import operator
from dataclasses import dataclass

INPUTS, OUTPUTS, VARIABLES = ("a", "b", "c"), ("x", "y"), ("s", "t")

_OPERATORS = {
    "+": operator.add, "-": operator.sub, "*": operator.mul,
    "<": operator.lt, ">=": operator.ge, "==": operator.eq, "!=": operator.ne,
}  # fmt: skip


class BadRecordError(Exception):
    pass


@dataclass(frozen=True)
class Code:
    """Its text has `IN` and `OUT` for the names of the records. `run` takes the values of all names."""

    text: str
    run: object

    def spell(self, given, made):
        return self.text.replace("IN", given).replace("OUT", made)


def draw_value(random, depth, names):
    """`present` only guards its own field, so that no null counts as zero."""
    kind = random.choice(
        ["name"] * 3 + ["number", "guarded"] if depth == 0 else ["binary"] * 3 + list("&|!?/") + ["name"]
    )
    if kind == "name":
        name = random.choice(names)
        text = name if name in VARIABLES else f"{'IN' if name in INPUTS else 'OUT'}.{name}"
        return Code(text, lambda values: values[name])
    if kind == "number":
        number = random.randrange(4)
        return Code(str(number), lambda _values: number)
    if kind == "guarded":
        return Code("(present(IN.d) ? IN.d : 7)", lambda values: 7 if values["d"] is None else values["d"])
    one, other, third = (draw_value(random, depth - 1, names) for _ in range(3))
    if kind == "!":
        return Code(f"(!{one.text})", _strict(lambda value: not value, one))
    if kind == "?":
        text = f"({one.text} ? {other.text} : {third.text})"
        return Code(
            text,
            lambda values: (
                None if (is_first := one.run(values)) is None else (other if is_first else third).run(values)
            ),
        )
    if kind == "/":
        return Code(
            f"(60 / IN.e + {one.text})",
            lambda values: _strict(lambda e, n: 60 // e + n, Code("", lambda v: v["e"]), one)(values),
        )
    if kind in "&|":
        return Code(f"(({one.text}) {kind * 2} ({other.text}))", _join(one, other, decisive=kind == "|"))
    sign = random.choice(list(_OPERATORS))
    return Code(f"(({one.text}) {sign} ({other.text}))", _strict(_OPERATORS[sign], one, other))


def _strict(function, *operands):
    def run(values):
        given = [operand.run(values) for operand in operands]
        return None if None in given else int(function(*given))

    return run


def _join(one, other, *, decisive):
    def run(values):
        truths = [None if (value := operand.run(values)) is None else bool(value) for operand in (one, other)]
        return int(decisive) if decisive in truths else None if None in truths else int(not decisive)

    return run


def _decide(condition, values):
    if (value := condition.run(values)) is None:
        raise BadRecordError
    return value


def _assign(name, value, sign=""):
    def run(values):
        operands = values[name], value.run(values)
        values[name] = operands[1] if not sign else None if None in operands else sum(operands)

    return Code(f"{name if name in VARIABLES else f'OUT.{name}'} {sign}= {value.text};", run)


def draw_statement(random, names):
    target, value = random.choice(VARIABLES), draw_value(random, 1, names)
    kind = random.choice(["=", "=", "+=", "if", "for"])
    if kind in ("=", "+="):
        return _assign(target, value, kind[:-1])
    first, second = _assign(target, value), _assign(random.choice(VARIABLES), draw_value(random, 1, names), "+")
    if kind == "if":
        condition = draw_value(random, 1, names)
        text = f"if ({condition.text}) {first.text} else {second.text}"
        return Code(text, lambda values: (first if _decide(condition, values) else second).run(values))
    bound = draw_value(random, 0, INPUTS)
    second = _assign(target, draw_value(random, 1, INPUTS), "+")
    text = f"for (k = 0; k < {bound.text}; k++) {second.text}"
    return Code(text, lambda values: [second.run(values) for _ in range(_decide(bound, values))])


def draw_program(random):
    """Each statement counts for the first output, since a step runs only the statements that a column needs."""
    names = (*INPUTS, *VARIABLES)
    statements = [draw_statement(random, names) for _ in range(random.randrange(3))]
    statements.append(_assign("x", draw_value(random, 2, names)))
    statements.append(_assign("y", draw_value(random, 1, (*names, "x"))))

    def run(row):
        values = {**row, **dict.fromkeys((*VARIABLES, *OUTPUTS), 0)}
        try:
            for statement in statements:
                statement.run(values)
        except BadRecordError:
            return None
        return {"id": row["id"], **{name: values[name] for name in OUTPUTS}}

    body = " ".join(statement.text for statement in statements)
    return Code(f"{{ long s, t, k; OUT.id = IN.id; {body} return 1; }}", run)


def draw_rows(random, count):
    """The first has no null."""

    def draw(number, low):
        return None if number and random.random() < 0.25 else random.randrange(low, 4)

    return [{"id": n, **{name: draw(n, 0) for name in (*INPUTS, "d")}, "e": draw(n, 1)} for n in range(count)]
