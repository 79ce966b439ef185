"""The sources follow the house rules, and each rule finds the mistakes that it is for."""

import re
from pathlib import Path, PurePath

import pytest

from tests.tidy.rules import (
    Source,
    complaints,
    listed_modules,
    shared_class_names,
)

ROOT = Path(__file__).parent.parent.parent
FILES = sorted(
    path.relative_to(ROOT)
    for folder in ("quarkparsec", "cluster", "scripts", "tests")
    for path in (ROOT / folder).rglob("*.py")
)


@pytest.mark.slow
@pytest.mark.parametrize("path", FILES, ids=str)
def test_a_source_file_follows_the_rules(path: Path) -> None:
    assert list(complaints(Source(path, (ROOT / path).read_text()))) == []


PRODUCT = [path for path in FILES if path.parts[0] != "tests"]


@pytest.mark.slow
def test_no_two_modules_of_a_package_define_the_same_class_name() -> None:
    assert shared_class_names(Source(path, (ROOT / path).read_text()) for path in PRODUCT) == {}
    twice = [Source(PurePath(name), "class Stage: ...") for name in ("a.py", "b.py")]
    assert list(shared_class_names(twice)) == ["Stage"]
    assert not shared_class_names(
        Source(PurePath(name), "class Stage: ...") for name in ("a/x.py", "b/x.py")
    )


def test_the_modules_that_a_package_lists_exist() -> None:
    listed = [
        ROOT / path.parent / name
        for path in PRODUCT
        if path.name == "__init__.py"
        for name in listed_modules(Source(path, (ROOT / path).read_text()))
    ]
    assert ROOT / "quarkparsec/state/journal" in listed
    assert [
        each for each in listed if not (each.is_dir() or each.with_suffix(".py").exists())
    ] == []


@pytest.mark.parametrize(
    ("path", "text", "reason"),
    [
        ("cluster/utils.py", "", "says nothing"),
        ("cluster/node_manager.py", "", "says nothing"),
        ("cluster/x.py", "def f():\n" + "    a = 1\n" * 60, "split it"),
        (
            "cluster/x.py",
            "def f():\n if a:\n  for b in c:\n   while d:\n    if e:\n     if g: h()",
            "nests",
        ),
        ("cluster/x.py", "print(1)", "doesn't belong"),
        ("cluster/x.py", "import pickle", "reads code"),
        ("cluster/x.py", "assert a", "invariant"),
        ("cluster/x.py", "try:\n a()\nexcept Exception:\n b()", "catches everything"),
        ("cluster/x.py", "try:\n a()\nexcept:\n b()", "catches everything"),
        ("cluster/x.py", "path.read_bytes()", "without a limit"),
        ("cluster/x.py", "map(Path.read_text, a)", "without a limit"),
        ("cluster/x.py", "open(a)", "without a limit"),
        ("cluster/x.py", "(a / b).open()", "without a limit"),
        ("cluster/x.py", "a.open('rb')", "without a limit"),
        ("cluster/x.py", "sys.stdin.buffer.read()", "without a limit"),
        ("cluster/x.py", "click.File()", "without a limit"),
        ("cluster/x.py", "a.load_cert_chain(b)", "without a limit"),
        ("cluster/x.py", "path.write_text(a)", "power cut"),
        ("cluster/x.py", "path.open(mode='xb')", "power cut"),
        ("cluster/x.py", "os.open(path, os.O_CREAT)", "power cut"),
        ("cluster/x.py", "path.replace(other)", "power cut"),
        ("cluster/x.py", "shutil.move(a, b)", "power cut"),
        ("cluster/local/directory/layout.py", "path.write_bytes(a)", "power cut"),
        ("cluster/x.py", "a = fork in ('prague', 'osaka')", "feature"),
        ("tests/x.py", 'a = 1\n"""Those of a block."""', "neighbour"),
        ("tests/x.py", "from tests.trie.test_proof import KEYS", "file of tests"),
        ("tests/x.py", "from tests.trie import test_proof", "file of tests"),
        ("tests/x.py", "import tests.trie.test_proof", "file of tests"),
        ("quarkparsec/x.py", "a = 1", "prose"),
    ],
)
def test_a_rule_finds_its_mistake(path: str, text: str, reason: str) -> None:
    assert any(reason in complaint for complaint in complaints(Source(PurePath(path), text)))


def test_a_chain_of_elifs_is_one_level() -> None:
    text = "def f():\n" + " if a: b()\n" + " elif c: d()\n" * 9
    assert list(complaints(Source(PurePath("cluster/x.py"), text))) == []


def test_every_limit_is_explained() -> None:
    unexplained = []
    for path in (each for each in PRODUCT if each.parts[0] != "scripts"):
        name = r"[A-Z_]+" if path.name == "limits.py" else r"[A-Z][A-Z_]*_(?:MAX|MIN|MS)"
        text = (ROOT / path).read_text()
        unexplained += re.findall(rf'^({name}): Final[^\n]*\n(?!""")', text, re.MULTILINE)
    assert unexplained == []


def test_every_test_file_of_the_pure_core_mirrors_a_module() -> None:
    folders = [path.name for path in (ROOT / "quarkparsec").iterdir() if path.is_dir()]
    modules = {path.stem for path in (ROOT / "quarkparsec").rglob("*.py")}
    for folder in folders:
        for path in (ROOT / "tests" / folder).rglob("test_*.py"):
            stem = path.stem.removeprefix("test_")
            assert any(stem.startswith(module) for module in modules), f"{path} mirrors nothing"


SOURCE_PATH = re.compile(r"(?<![\w/.])((?:[a-z_]+/)+[a-z_]+\.py)\b")


@pytest.mark.slow
def test_every_path_in_the_prose_of_the_sources_exists() -> None:
    lost = []
    for path in PRODUCT:
        folders = (ROOT, ROOT / "quarkparsec", *list((ROOT / path).parents)[:3])
        for name in SOURCE_PATH.findall((ROOT / path).read_text()):
            if not any((folder / name).exists() for folder in folders):
                lost.append(f"{path}: {name}")
    assert lost == []
