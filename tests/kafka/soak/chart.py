"""Draws the monthly figures of tools/soak."""

WIDTH, PANEL_HEIGHT, PLOT_HEIGHT, MARGIN = 640, 150, 90, 40


def draw(figures: dict[str, dict[int, float]], limits: dict[str, float]) -> str:
    """Returns an SVG with a panel for each figure. Each axis starts at zero, and the dashed line is the limit."""
    panels = [
        f'<g transform="translate({MARGIN} {index * PANEL_HEIGHT + 35})">{_panel(name, months, limits[name])}</g>'
        for index, (name, months) in enumerate(figures.items())
    ]
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{len(panels) * PANEL_HEIGHT}" '
        f'font-family="sans-serif" font-size="11"><rect width="100%" height="100%" fill="white"/>'
        f"{''.join(panels)}</svg>\n"
    )


def _panel(name: str, months: dict[int, float], limit: float) -> str:
    scale, step = PLOT_HEIGHT / max(limit, *months.values()), (WIDTH - 2 * MARGIN) / 12
    parts = [f'<text y="-18" font-weight="bold">{name}, by month</text>']
    for month, value in months.items():
        middle, top = (month - 0.5) * step, PLOT_HEIGHT - value * scale
        parts += [
            f'<rect x="{middle - 20:.0f}" y="{top:.1f}" width="40" height="{value * scale:.1f}" fill="lightblue"/>',
            f'<text x="{middle:.0f}" y="{PLOT_HEIGHT - 4}" text-anchor="middle">{value:.1f}</text>',
            f'<text x="{middle:.0f}" y="{PLOT_HEIGHT + 14}" text-anchor="middle">{month}</text>',
        ]
    line = f"M0 {PLOT_HEIGHT - limit * scale:.1f} h{12 * step:.0f}"
    return "".join(parts) + f'<path d="{line}" stroke="firebrick" stroke-dasharray="4"/>'
