// A line chart over time, with axes and a tooltip.
import {
  Chart,
  type ChartOptions,
  Filler,
  LineController,
  LineElement,
  LinearScale,
  PointElement,
  Tooltip,
} from "chart.js";
import { useEffect, useRef, useSyncExternalStore } from "react";
import { type TimeZone, formatTime, useTimeZone, zoneName } from "../messages/time_zone";

Chart.register(Filler, LineController, LineElement, LinearScale, PointElement, Tooltip);

export interface Series {
  label: string;
  // One value for each time. Null leaves a gap.
  values: (number | null)[];
}

interface TimeChartProps {
  title: string;
  // Milliseconds since the epoch, in ascending order.
  times: number[];
  series: Series[];
  format: (value: number) => string;
}

const kMinuteMs = 60_000;
const darkScheme = matchMedia("(prefers-color-scheme: dark)");

function subscribeToScheme(listener: () => void) {
  darkScheme.addEventListener("change", listener);
  return () => darkScheme.removeEventListener("change", listener);
}

// Returns at most six round times between the two.
function timeTicks(min: number, max: number) {
  const step = kMinuteMs * ([1, 2, 3, 5, 10].find((minutes) => max - min <= 6 * minutes * kMinuteMs) ?? 15);
  const first = Math.ceil(min / step) * step;
  return Array.from({ length: Math.floor((max - first) / step) + 1 }, (_, index) => ({ value: first + index * step }));
}

function optionsOf(
  { times, format }: TimeChartProps,
  zone: TimeZone,
  colour: (name: string) => string,
): ChartOptions<"line"> {
  const grid = { color: colour("--line"), borderColor: colour("--line") };
  const color = colour("--soft");
  return {
    animation: false,
    maintainAspectRatio: false,
    interaction: { mode: "index", intersect: false },
    scales: {
      x: {
        type: "linear",
        min: times[0],
        max: times[times.length - 1],
        grid: { ...grid, drawOnChartArea: false },
        afterBuildTicks: (axis) => {
          axis.ticks = timeTicks(axis.min, axis.max);
        },
        ticks: { color, maxRotation: 0, callback: (time) => formatTime(Number(time), zone).slice(11, 16) },
      },
      y: {
        min: 0,
        suggestedMax: 1,
        grid: { ...grid, drawBorder: false, drawTicks: false },
        ticks: { color, padding: 8, maxTicksLimit: 5, precision: 0, callback: (value) => format(Number(value)) },
      },
    },
    plugins: {
      tooltip: {
        boxPadding: 4,
        callbacks: {
          title: ([item]) => (item ? `${formatTime(item.parsed.x, zone).slice(0, 19)} ${zoneName(zone)}` : ""),
          label: (item) => `${item.dataset.label ?? ""}: ${format(item.parsed.y)}`,
          labelColor: ({ datasetIndex }) => ({
            borderColor: "transparent",
            backgroundColor: colour(`--series-${datasetIndex}`),
          }),
        },
      },
    },
  };
}

export function TimeChart(props: TimeChartProps) {
  const { title, times, series, format } = props;
  const canvas = useRef<HTMLCanvasElement>(null);
  const chart = useRef<Chart<"line", (number | null)[], number>>();
  const zone = useTimeZone();
  useSyncExternalStore(subscribeToScheme, () => darkScheme.matches); // A canvas does not follow the stylesheet.

  useEffect(() => {
    if (!canvas.current) return undefined;
    const created = new Chart<"line", (number | null)[], number>(canvas.current, {
      type: "line",
      data: { datasets: [] },
      options: { maintainAspectRatio: false },
    });
    chart.current = created;
    return () => created.destroy();
  }, []);

  useEffect(() => {
    if (!chart.current || !canvas.current) return;
    const style = getComputedStyle(canvas.current);
    const colour = (name: string) => style.getPropertyValue(name).trim();
    const { data } = chart.current;
    data.labels = times;
    // Chart.js keeps an open tooltip only if the dataset objects stay the same.
    data.datasets = series.map(({ label, values }, index) =>
      Object.assign(data.datasets[index] ?? {}, {
        label,
        data: values,
        borderColor: colour(`--series-${index}`),
        backgroundColor: `${colour(`--series-${index}`)}1f`,
        borderWidth: 1.5,
        fill: index === 0,
        // A value between two gaps has no line, so it needs a dot.
        pointRadius: values.map((_, at) => ((values[at - 1] ?? values[at + 1] ?? null) === null ? 1.5 : 0)),
        pointHoverRadius: 4,
      }),
    );
    chart.current.options = optionsOf(props, zone, colour);
    chart.current.update();
  });

  const latest = series.map(({ label, values }) => {
    const value = values[values.length - 1] ?? null;
    return { label, text: value === null ? "–" : format(value) };
  });
  return (
    <figure className="time-chart" aria-label={title}>
      <figcaption>
        <h3>{title}</h3>
        {latest.map(({ label, text }, index) => (
          <span key={label} className={`series series-${index}`}>
            {label} <strong>{text}</strong>
          </span>
        ))}
      </figcaption>
      <div className="time-chart-area">
        <canvas ref={canvas} role="img" aria-label={`${title} over time`} />
      </div>
    </figure>
  );
}
