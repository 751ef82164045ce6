# SPDX-License-Identifier: LGPL-2.1-or-later
"""Results as text, CSV and SVG."""
import csv
import html
import io

from .runner import Table

COLOURS = ("#777777", "#0072b2", "#009e73", "#e69f00", "#56b4e9", "#cc79a7", "#d55e00", "#000000")
LABEL_WIDTH, BAR_WIDTH, BAR_HEIGHT, CHART_WIDTH = 190, 460, 14, 860


def align(lines: list[list[str]]) -> list[str]:
    widths = [max(map(len, column)) for column in zip(*lines)]
    return [line[0].ljust(widths[0])
            + "".join(cell.rjust(width + 2) for cell, width in zip(line[1:], widths[1:]))
            for line in lines]


def ratio_text(table: Table, column: str, ratio: float | None) -> str:
    return "" if ratio is None or column == table.columns[0] else f" ({ratio:.2f})"


def cell(table: Table, row: str, column: str) -> str:
    if column not in table.rows[row]:
        return "-"
    rate = table.median(row, column).rate
    return f"{rate:.{int(rate < 100)}f}" + ratio_text(table, column, table.ratio(row, column))


def unit(table: Table, row: str) -> str:
    return table.median(row, next(iter(table.rows[row]))).unit


def summary(table: Table) -> str:
    lines = [["", "", *table.columns]]
    lines += [[row, unit(table, row), *(cell(table, row, column) for column in table.columns)]
              for row in table.rows]
    lines.append(["geometric mean", "", *(ratio_text(table, column, table.mean_ratio(column))
                                          for column in table.columns)])
    errors = [f"{column}: {error}" for column, error in table.errors.items()]
    return "\n".join([f"{table.suite.title} (in brackets: relative to {table.columns[0]})",
                      *align(lines), *errors, ""])


def details(table: Table) -> str:
    """IOPS and latency where they were measured, and the targets from fastest to slowest."""
    lines = [["", *table.columns, "ranking"]]
    for row, measured in table.rows.items():
        medians = {column: table.median(row, column) for column in measured}
        cells = {column: (f"{one.iops:.0f} IOPS " if one.iops else "") + f"{one.latency_ms:.2f} ms"
                 for column, one in medians.items() if one.latency_ms is not None}
        if cells:
            lines.append([row, *(cells.get(column, "-") for column in table.columns),
                          ">".join(sorted(medians, key=lambda column: -medians[column].rate))])
    return "\n".join([*align(lines), ""]) if lines[1:] else ""


def as_csv(tables: list[Table]) -> str:
    text = io.StringIO()
    writer = csv.writer(text)
    writer.writerow(["suite", "row", "target", "unit", "median", "low", "high", "ratio", "iops",
                     "latency_ms"])
    for table in tables:
        for row, measured in table.rows.items():
            for column in measured:
                samples, median = table.samples(row, column), table.median(row, column)
                numbers = (median.rate, samples[0].rate, samples[-1].rate, table.ratio(row, column),
                           median.iops, median.latency_ms)
                writer.writerow([table.suite.name, row, column, median.unit,
                                 *("" if one is None else f"{one:.3f}" for one in numbers)])
    return text.getvalue()


def as_svg(table: Table) -> str:
    """One group of bars per row, scaled to that row's fastest target."""
    def text(x: float, y: float, words: str, weight: str = "normal") -> str:
        return f'<text x="{x:.0f}" y="{y}" font-weight="{weight}">{html.escape(words)}</text>'

    parts, y = [text(10, 22, table.suite.title, "bold")], 40
    for row, measured in table.rows.items():
        fastest = max(table.median(row, column).rate for column in measured) or 1
        parts.append(text(10, y + 11, f"{row} [{unit(table, row)}]"))
        for index, column in enumerate(table.columns):
            rate = table.median(row, column).rate if column in measured else 0
            width = BAR_WIDTH * rate / fastest
            parts.append(f'<rect x="{LABEL_WIDTH}" y="{y}" width="{width:.1f}" '
                         f'height="{BAR_HEIGHT - 2}" fill="{COLOURS[index % len(COLOURS)]}"/>')
            parts.append(text(LABEL_WIDTH + width + 6, y + 11,
                              f"{column} {cell(table, row, column)}"))
            y += BAR_HEIGHT
        y += BAR_HEIGHT
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" width="{CHART_WIDTH}" height="{y}" '
                      'font-family="sans-serif" font-size="12">',
                      '<rect width="100%" height="100%" fill="white"/>', *parts, "</svg>\n"])
