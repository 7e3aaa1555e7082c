import { Component, type ReactNode } from "react";
import { Problem, toProblem } from "../shared/api";
import { ErrorBox } from "../shared/boxes";

// Shows an error instead of a page that throws while it renders. Otherwise, React would remove the menu too.
export class ErrorBoundary extends Component<{ children: ReactNode }, { problem?: Problem }> {
  override state: { problem?: Problem } = {};

  static getDerivedStateFromError(error: unknown) {
    const remedy = "Reload the page. If the error remains, report it, and use andyx-cli in the meantime.";
    return { problem: new Problem(`This page cannot be shown: ${toProblem(error).message}`, remedy) };
  }

  override componentDidCatch(error: unknown) {
    reportError(error);
  }

  override render() {
    return this.state.problem ? <ErrorBox problem={this.state.problem} /> : this.props.children;
  }
}
