"""How the scripts of this folder report: progress, tables, plots, result files and failures."""

import json
import pathlib
import subprocess
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import NoReturn


class Failed(Exception):
    """Why something could not be run, in one line."""


def say(*words: object) -> None:
    """Prints progress or an error to standard error, after the name of the script."""
    print(f"{pathlib.Path(sys.argv[0]).name}:", *words, file=sys.stderr, flush=True)


def exit_after(main: Callable[[], int | None]) -> NoReturn:
    try:
        sys.exit(main())
    except (Failed, subprocess.CalledProcessError) as error:
        say(error)
        sys.exit(1)


def short(number: float | None) -> str:
    """Returns three significant digits with a unit prefix, such as 1.25 M."""
    if number is None:
        return "-"
    for size, unit in ((1e9, "G"), (1e6, "M"), (1e3, "k")):
        if number >= size:
            return f"{number / size:.3g} {unit}"
    return f"{number:.3g}"


def markdown(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [f"| {' | '.join(cells)} |\n" for cells in (head, *rows)]
    return "".join([lines[0], "|---" * len(head) + "|\n", *lines[1:]])


def markdown_of_columns(columns: Mapping[str, Mapping[str, str]]) -> str:
    """Returns a table with a row for each name that any column has."""
    names = dict.fromkeys(name for column in columns.values() for name in column)
    return markdown(["", *columns], ([name, *(each.get(name, "-") for each in columns.values())] for name in names))


def svg(width: int, height: int, elements: Iterable[str]) -> str:
    head = f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="12">'
    return "\n".join([head, f'<rect width="{width}" height="{height}" fill="white"/>', *elements, "</svg>\n"])


def save(path: pathlib.Path, results: object, plot: str = "") -> None:
    """Writes the results as JSON, and a plot next to them if there is one."""
    path.write_text(json.dumps(results, indent=2) + "\n")
    if plot:
        path.with_suffix(".svg").write_text(plot)
    say(f"the results are in {path}" + (f" and {path.stem}.svg" if plot else ""))
