"""`pbio report` writes a page that works in a browser."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

import pyarrow as pa
import pytest
from playwright.sync_api import Browser, Page

import pbio_spark as pb
from pbio_spark import Format, describe, evolve, parse_record
from tests.command import Ran
from tests.explore.browser import open_browser
from tests.explore.samples import ODD, many, odd, three, write


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with open_browser() as started:
        yield started


@pytest.fixture
def page(browser: Browser) -> Iterator[Page]:
    """A page that must load one file, and meet no error."""
    opened, loaded, errors = browser.new_page(), [], []
    opened.set_default_timeout(0)  # no limit
    opened.on("request", lambda request: loaded.append(request.url))
    opened.on("pageerror", lambda error: errors.append(error))
    opened.on("console", lambda message: errors.append(message.text))
    yield opened
    opened.close()
    assert (len(loaded), errors) == (1, [])


@pytest.fixture
def show(pbio: Callable[..., Ran], page: Page, tmp_path: Path) -> Callable[[Path], None]:
    def run(folder: Path) -> None:
        ran = pbio("report", folder, "-o", tmp_path / "report.html")
        assert (ran.code, ran.err) == (0, "")
        page.goto((tmp_path / "report.html").as_uri())

    return run


def click(page: Page, row: int, column: int) -> str:
    """Click a cell, and return the explanation."""
    cell = f".matrix tbody tr:nth-child({row}) td:nth-of-type({column})"
    assert page.locator(cell).is_visible()
    page.click(cell)
    return why(page)


def why(page: Page) -> str:
    return " ".join(page.locator(".why").inner_text().split())


def fits(page: Page, width: int) -> bool:
    page.set_viewport_size({"width": width, "height": 900})
    boxes = "[document.documentElement, ...document.querySelectorAll('.scroll, pre')]"
    return bool(page.evaluate(f"{boxes}.every(box => box.scrollWidth <= box.clientWidth)"))


@pytest.mark.more
def test_a_click_on_a_cell_shows_its_explanation(show: Callable[[Path], None], page: Page, tmp_path: Path) -> None:
    show(three(tmp_path / "three"))
    said = click(page, 2, 3)
    assert said.startswith("Reading@1 read as Reading@2 complete")
    assert "A derived transform converts the records" in said
    said = click(page, 3, 2)
    assert said.startswith("Reading@2 read as Reading@1 lossy")
    assert "station not every int64 fits int32" in said
    page.keyboard.press("ArrowUp")
    assert why(page).startswith("Reading@1 read as Reading@1 complete")
    assert fits(page, 1280)
    assert fits(page, 400)


@pytest.mark.more
def test_long_transforms_wrap_and_a_rejection_has_a_remedy(
    show: Callable[[Path], None], page: Page, tmp_path: Path
) -> None:
    old = Format.of(parse_record({"Sum": {"total": "int32"}}))
    names = [f"part_{number}" for number in range(20)]
    new = evolve(old, {"Sum": dict.fromkeys(names, "int32")}, changes={"total": " + ".join(names)})
    write(tmp_path / "sums.ffs", new)
    show(tmp_path / "sums.ffs")
    assert page.locator("pre").text_content().strip() == new.transforms[0].ecode.strip()
    assert fits(page, 1280)
    assert fits(page, 400)
    assert "REMEDY Fill them with `upgrade`" in click(page, 1, 2)
    assert "REMEDY" not in click(page, 2, 1)


@pytest.mark.release
def test_sixty_versions_fit_a_phone(show: Callable[[Path], None], page: Page, tmp_path: Path) -> None:
    show(many(tmp_path, 60))
    assert fits(page, 1280)
    assert click(page, 41, 40).startswith("Telemetry@41 read as Telemetry@40 lossy")
    assert fits(page, 400)
    page.locator("select").last.select_option("Telemetry@7")
    assert why(page).startswith("Telemetry@41 read as Telemetry@7 rejected")


@pytest.mark.more
def test_many_changes_of_a_step_stay_in_their_column(show, page, tmp_path):
    for count in (1, 30):
        pb.write(pa.table({f"f{number}": [1] for number in range(count)}), tmp_path / f"{count}.ffs")
    show(tmp_path)
    assert (
        page.get_by_text("No transform").first.bounding_box()["x"] > page.locator(".changes").last.bounding_box()["x"]
    )


@pytest.mark.more
def test_names_stay_text(show: Callable[[Path], None], page: Page, tmp_path: Path) -> None:
    show(odd(tmp_path / "<s>&amp;"))
    assert click(page, 1, 2).startswith("<i>$a_$@1 read as <i>$a_$@2")
    page.get_by_text("Transform to @1").click()
    text = page.locator("main").inner_text()
    assert [name for name in (*ODD[:-1], "a\\x1b[2J", "</pre><script>", "<s>1.ffs", "<u>") if name not in text] == []
    assert page.title().endswith("<s>&amp;")
    assert page.locator("img, s, u, main script").count() == 0


@pytest.mark.more
def test_the_output_of_a_notebook_takes_its_ink_and_answers_clicks(page: Page, tmp_path: Path) -> None:
    found = describe(three(tmp_path / "three"))
    outputs = found.versions._repr_html_() + found.readers._repr_html_()
    notebook = tmp_path / "notebook.html"
    notebook.write_text(f'<!doctype html><meta charset="utf-8"><body style="color: #eee">{outputs}', encoding="utf-8")
    page.goto(notebook.as_uri())
    assert click(page, 1, 2).startswith("Reading@4 read as Reading@1 lossy")
    assert page.evaluate("getComputedStyle(document.querySelector('td')).color") == "rgb(238, 238, 238)"


def test_the_page_goes_to_a_page_or_to_standard_output(pbio: Callable[..., Ran], tmp_path: Path) -> None:
    folder = three(tmp_path)
    (folder / "notes.txt").write_text("These are no records.")
    ran = pbio("report", folder, "-o", "-")
    assert (ran.code, ran.out) == (0, describe(folder).to_html())
    assert "notes.txt" in ran.err
    assert pbio("report", folder, "-o", folder / "1.ffs").code == 2
    assert "PBIO_PATH_NOT_FOUND" in pbio("report", folder, "-o", folder / "no" / "page.html").err
