// A click on a cell of a matrix, an arrow key in it or a choice in its menus shows the lines that the cell names.
(() => {
  if (document.pbioReport) return; // a notebook has this script once for each output
  document.pbioReport = true;
  const cellOf = (event) => event.composedPath()[0].closest?.(".pbio td[data-why]");
  const select = (cell) => {
    const readers = cell.closest(".readers");
    const lines = readers.querySelector(".lines").children;
    for (const old of readers.querySelectorAll("td[tabindex]")) {
      old.removeAttribute("tabindex");
      old.removeAttribute("aria-selected");
    }
    cell.tabIndex = 0;
    cell.setAttribute("aria-selected", "true");
    const [writer, reader] = readers.querySelectorAll("select");
    if (writer) [writer.selectedIndex, reader.selectedIndex] = [cell.parentNode.sectionRowIndex, cell.cellIndex - 1];
    const why = readers.querySelector(".why");
    why.replaceChildren(...cell.dataset.why.split(" ").map((number) => lines[number].cloneNode(true)));
    return why;
  };
  document.addEventListener("click", (event) => {
    const cell = cellOf(event);
    if (!cell) return;
    select(cell).scrollIntoView({ block: "nearest" });
    cell.focus({ preventScroll: true });
  });
  document.addEventListener("input", (event) => {
    const readers = event.composedPath()[0].closest?.(".pbio .readers");
    if (!readers) return;
    const [writer, reader] = readers.querySelectorAll("select");
    select(readers.querySelector("tbody").rows[writer.selectedIndex].cells[reader.selectedIndex + 1]);
  });
  document.addEventListener("keydown", (event) => {
    const cell = cellOf(event);
    const move = { ArrowLeft: [0, -1], ArrowRight: [0, 1], ArrowUp: [-1, 0], ArrowDown: [1, 0] }[event.key];
    if (!cell || !move) return;
    event.preventDefault();
    event.stopPropagation();
    const next = cell.closest("tbody").rows[cell.parentNode.sectionRowIndex + move[0]]?.cells[cell.cellIndex + move[1]];
    if (!next?.dataset.why) return;
    select(next);
    next.focus();
  }, true);
})();
