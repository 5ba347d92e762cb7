// Catches an error during rendering, so that it does not blank the whole dashboard.
import { Component, type ReactNode } from "react";
import { Button } from "./button.js";
import { isScriptMissing } from "./foreign-errors.js";

interface ErrorBoundaryProps {
  children: ReactNode;
  /** The data that a section renders. The boundary resets when it changes. Omit it when wrapping a whole page. */
  data?: unknown;
}

interface ErrorBoundaryState {
  error?: Error;
  data?: unknown;
}

/** Shows an error message in place of a page or section that threw while rendering. */
export class ErrorBoundary extends Component<ErrorBoundaryProps, ErrorBoundaryState> {
  override state: ErrorBoundaryState = { data: this.props.data };

  static getDerivedStateFromProps({ data }: ErrorBoundaryProps, state: ErrorBoundaryState): ErrorBoundaryState | null {
    return data === state.data ? null : { data, error: undefined };
  }

  static getDerivedStateFromError(error: Error): { error: Error } {
    return { error };
  }

  override render(): ReactNode {
    const { error } = this.state;
    if (error === undefined) return this.props.children;
    if (this.props.data !== undefined)
      return (
        <div className="panel pad" role="alert">
          <h2>This section could not be displayed.</h2>
          <p className="muted">{error.message}</p>
        </div>
      );
    // After an upgrade, the server does not have the scripts of the old pages any more.
    const isOld = isScriptMissing(error);
    return (
      <div className="panel pad" role="alert">
        <h1>{isOld ? "A newer version of the dashboard is available." : "This page could not be displayed."}</h1>
        {!isOld && <p className="muted">{error.message}</p>}
        <Button kind="main" onClick={() => location.reload()}>
          Reload
        </Button>
      </div>
    );
  }
}
