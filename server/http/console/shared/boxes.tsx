// Headings and message boxes.
import type { ReactNode } from "react";
import type { Problem } from "./api";
import { sentence } from "./format";

export function ErrorBox({ problem }: { problem?: Problem | null }) {
  if (!problem) return null;
  return (
    <div className="box bad" role="alert">
      <p>{sentence(problem.message)}</p>
      {problem.remedy && <p className="remedy">{problem.remedy}</p>}
    </div>
  );
}

interface HeadingProps {
  title: ReactNode;
  // The buttons at the right of the heading.
  children?: ReactNode;
}

export function PageHeading({ title, children }: HeadingProps) {
  return (
    <div className="head">
      <h1>{title}</h1>
      {children}
    </div>
  );
}

export function SectionHeading({ title, children }: HeadingProps) {
  return (
    <div className="head section">
      <h2>{title}</h2>
      {children}
    </div>
  );
}
