// The default theme, with diagrams, and with tabs that remember the reader's language.
import { onContentUpdated, type Theme } from "vitepress";
import DefaultTheme from "vitepress/theme";
import Diagram from "./Diagram.vue";
import "./go-reference.css";

function showPreferredLanguage(): void {
  const language = localStorage.getItem("corvo-language");
  for (const tab of document.querySelectorAll<HTMLLabelElement>(".vp-code-group .tabs label"))
    if (tab.textContent === language) tab.control?.click();
}

function rememberLanguage({ target }: MouseEvent): void {
  if (!(target instanceof HTMLLabelElement) || !target.closest(".vp-code-group")) return;
  // Examples above the tab change their height, so the page scrolls to keep the tab in its place.
  const top = target.getBoundingClientRect().top;
  localStorage.setItem("corvo-language", target.textContent);
  showPreferredLanguage();
  scrollBy(0, target.getBoundingClientRect().top - top);
}

export default {
  extends: DefaultTheme,
  enhanceApp({ app }) {
    app.component("Diagram", Diagram);
    if (!import.meta.env.SSR) addEventListener("click", rememberLanguage);
  },
  setup: () => onContentUpdated(showPreferredLanguage),
} satisfies Theme;
