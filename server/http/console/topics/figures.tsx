// A row of key numbers at the top of a page.
import "./figures.css";

export function Figures({ figures }: { figures: Record<string, string> }) {
  return (
    <dl className="key-figures">
      {Object.entries(figures).map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
