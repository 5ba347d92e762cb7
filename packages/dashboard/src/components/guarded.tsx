import { Component, type ReactNode } from "react";
import { Button } from "./button.js";

/** Shows a message in place of a page that has failed. The rest of the window works on. */
export class Guarded extends Component<{ children: ReactNode }, { error?: Error }> {
  override state: { error?: Error } = {};

  static getDerivedStateFromError(error: Error): { error: Error } {
    return { error };
  }

  override render(): ReactNode {
    const { error } = this.state;
    if (error === undefined) return this.props.children;
    // After an upgrade, the server does not have the scripts of the old pages any more.
    const isOld = /dynamically imported module|Importing a module script failed/.test(error.message);
    return (
      <div className="panel pad" role="alert">
        <h1>{isOld ? "The server has newer pages." : "This page has failed."}</h1>
        {!isOld && <p className="muted">{error.message}</p>}
        <Button kind="main" onClick={() => location.reload()}>
          Load again
        </Button>
      </div>
    );
  }
}
