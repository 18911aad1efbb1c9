"""The page of state names each module that keeps something for the life of a process."""

import ast
import re

from tests.conftest import ROOT

JAVA = ROOT / "pbio_spark/spark/adapter/java"
CACHE = re.compile(r"(\w+\.)?(cache|lru_cache|cached)\b")
HOLDER = re.compile(r"(\w+\.)?(\w+Cache|ContextVar|Weak\w+|local|Event|Counter\[\w+\]|defaultdict)(\[.*\])?\(")
EMPTY = re.compile(r"\{\}$|\[\]$|(set|dict|list)(\[.*\])?\(\)")


def keeps_state(node):
    """Return True for a cached function, and for a variable that starts as a cache or as an empty collection."""
    if isinstance(node, ast.FunctionDef):
        return any(CACHE.match(ast.unparse(decorator)) for decorator in node.decorator_list)
    if isinstance(node, ast.ClassDef):
        return any(keeps_state(inner) for inner in node.body if not is_field(inner))
    if not isinstance(node, ast.Assign | ast.AnnAssign) or node.value is None:
        return False
    is_read_only = isinstance(node, ast.AnnAssign) and ast.unparse(node.annotation).startswith("Mapping")
    value = ast.unparse(node.value)
    return not is_read_only and any(pattern.match(value) for pattern in (CACHE, HOLDER, EMPTY))


def is_field(node):
    return isinstance(node, ast.AnnAssign) and "ClassVar" not in ast.unparse(node.annotation)


def list_keeping_modules():
    for package in ("ecode", "morph", "pbio_spark"):
        for path in (ROOT / package).rglob("*.py"):
            text = path.read_text()
            if not re.search(r"(?i)cache|ContextVar|Weak|Counter\[|Event\(|global |= (\{\}|\[\]|set\(\))", text):
                continue  # Parsing all modules would take seconds.
            if re.search(r"(?m)^ +global \w", text) or any(map(keeps_state, ast.parse(text).body)):
                yield path.relative_to(ROOT).with_suffix("").as_posix().removeprefix("pbio_spark/")


def list_named_modules():
    """Yield the modules in the column `where`. `a/{b, c}` stands for `a/b` and `a/c`."""
    for line in (ROOT / "docs/internals/state.md").read_text().splitlines():
        where = line.split(" | ")[1] if line.startswith("| ") else ""
        for name in re.findall("`([^`]+)`", where):
            folder, brace, names = name.rstrip("}").partition("{")
            yield from (folder + one for one in names.split(", ")) if brace else [name]


def list_keeping_classes():
    """Yield the Java files that have a static collection or thread-local variable."""
    for path in JAVA.glob("*.java"):
        if re.search(r"static final \w+ \w+ = .*new (\w*(Map|Set|List)|ThreadLocal)\(|newKeySet\(", path.read_text()):
            yield path.name


def test_the_page_names_each_module_that_keeps_state():
    assert {*list_keeping_modules(), *list_keeping_classes()} - set(list_named_modules()) == set()


def test_the_page_names_only_modules_that_exist():
    paths = {name: (ROOT / f"{name}.py", ROOT / f"pbio_spark/{name}.py", JAVA / name) for name in list_named_modules()}
    assert [name for name, places in paths.items() if not any(place.exists() for place in places)] == []
