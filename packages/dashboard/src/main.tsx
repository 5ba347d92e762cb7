import { createRoot } from "react-dom/client";
import { App } from "./app.js";
import { applyTheme } from "./shell/theme.js";
import "./styles/index.css";

applyTheme();
createRoot(document.getElementById("app")!).render(<App />);
