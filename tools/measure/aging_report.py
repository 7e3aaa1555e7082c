"""The table of an aged node, and its extrapolation to 10 TB. Pure; standard library only."""

from reporting import markdown_of_columns

UNSUPPORTED = "not supported"
GIGABYTES, GENERATIONS, FILES, MEMORY = "GB on disk", "generations written", "files", "RSS after a start, MB"
CLEAN_START, KILLED_START = "start after a clean stop", "start after kill -9"
EXTRAPOLATED = (FILES, MEMORY, *(f"{start}: {unit}" for start in (CLEAN_START, KILLED_START)
                                 for unit in ("seconds", "MB read")))
AT_10_TB = {GIGABYTES: 10_000, GENERATIONS: 74_506}  # generations of the default size

Value = float | str
Column = dict[str, Value]


def shown(value: Value) -> str:
    if isinstance(value, str):
        return value
    return f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"


def extrapolate(columns: list[Column], axis: str) -> Column:
    """Continues the line through the first and last size to 10 TB. A figure that fell keeps its last value."""
    found: Column = {}
    for name in (axis, *EXTRAPOLATED):
        points = [(float(column[axis]), float(column[name])) for column in columns if name in column]
        if points and points[-1][0] > points[0][0]:
            (first_x, first_y), (last_x, last_y) = points[0], points[-1]
            found[name] = last_y + max(last_y - first_y, 0) / (last_x - first_x) * (AT_10_TB[axis] - last_x)
    return found


def table(columns: dict[str, Column]) -> str:
    """Returns Markdown, without the empty columns."""
    return markdown_of_columns({title: {name: shown(value) for name, value in column.items()}
                                for title, column in columns.items() if column})
