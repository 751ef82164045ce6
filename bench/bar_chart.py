# SPDX-License-Identifier: LGPL-2.1-or-later
"""Draws ratios as grouped horizontal bars in SVG, with a line at 1."""
from html import escape

Panel = dict[str, dict[str, float]]     # by row, then by series

MARGIN, LABELS, PANEL, TOP, BAR, GAP, LEGEND = 16, 200, 330, 92, 12, 14, 160


def text(x: float, y: float, content: str, style: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" {style}>{escape(content)}</text>'


def box(x: float, y: float, width: float, height: float, color: str) -> str:
    return (f'<rect x="{x:.0f}" y="{y:.0f}" width="{width:.1f}" height="{height:.0f}" '
            f'fill="{color}"/>')


def draw(title: str, panels: dict[str, Panel], colors: dict[str, str],
         label_width: int = LABELS) -> str:
    """All panels have the same rows. A row has values for some of the series in `colors`."""
    rows, step = list(next(iter(panels.values()))), len(colors) * BAR + GAP
    width = max(label_width + len(panels) * PANEL, len(colors) * LEGEND)
    height = TOP + len(rows) * step
    unit = (PANEL - 50) / max(1, *(row[series] for panel in panels.values()
                                   for row in panel.values() for series in row))
    parts = [box(0, 0, width, height, "white"),
             text(MARGIN, 24, title, 'font-size="15" font-weight="bold"')]
    for index, (series, color) in enumerate(colors.items()):
        x = MARGIN + index * LEGEND
        parts += [box(x, 38, BAR, BAR, color), text(x + BAR + 5, 48, series)]
    parts += [text(MARGIN, TOP + (index + 0.45) * step, row) for index, row in enumerate(rows)]
    for column, (name, panel) in enumerate(panels.items()):
        x = label_width + column * PANEL
        parts += [text(x, TOP - 12, name, 'font-weight="bold"'),
                  box(x + unit, TOP - 4, 1, height - TOP - 4, "#bbb")]
        for line, row in enumerate(rows):
            for index, (series, value) in enumerate(panel[row].items()):
                y, color = TOP + line * step + index * BAR, colors[series]
                parts += [box(x, y, value * unit, BAR - 2, color),
                          text(x + value * unit + 4, y + 9, f"{value:.2f}", 'font-size="10"')]
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" '
                      f'width="{width}" height="{height}" '
                      'font-family="sans-serif" font-size="12" role="img">',
                      f"<title>{escape(title)}</title>", *parts, "</svg>\n"])
