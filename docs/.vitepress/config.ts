// Builds the documentation site from the Markdown files of the repository. The pages are written to be read on a Git
// host, so this file adds what only the site needs: the sidebar, tabs for the three languages, and diagrams.
import { readFileSync } from "node:fs";
import { posix } from "node:path";
import { slug } from "github-slugger";
import { type DefaultTheme, defineConfig, type MarkdownRenderer } from "vitepress";

const root = new URL("../../", import.meta.url);

/** Links to source files lead here, for example to `https://git.example.com/corvo/blob/main`. Without it, they become plain text. */
const sourceUrl = process.env.CORVO_REPOSITORY_URL;

const pagePatterns = [
  "docs/**/*.md",
  "examples/**/README.md",
  "sdks/*/README.md",
  "packages/testing/README.md",
  "conformance/guides/STATUS.md",
  "{ARCHITECTURE,CHANGELOG,CONTRIBUTING,SECURITY}.md",
];
const isPage = (path: string): boolean => pagePatterns.some((pattern) => posix.matchesGlob(path, pattern));
const pathOnSite = (path: string): string => path.replace(/^docs\//, "").replace(/README\.md$/, "index.md");

/** The sidebar repeats the headings and lists of docs/README.md. */
function sidebar(): DefaultTheme.SidebarItem[] {
  const sections = readFileSync(new URL("docs/README.md", root), "utf8").split(/^## /m).slice(1);
  return sections.map((section, index) => ({
    text: section.split("\n")[0],
    collapsed: index > 1,
    items: [...section.matchAll(/^- \[(.+?)\]\((.+?)\)/gm)].map(([, text, link]) => ({
      text,
      link: `/${pathOnSite(posix.join("docs", link))}`,
    })),
  }));
}

/** Translates relative links from the layout of the repository to that of the site. */
function translateLinks(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push("repository-links", ({ tokens, env }) => {
    const folder = posix.dirname(posix.relative(root.pathname, env.realPath ?? env.path));
    for (const inline of tokens.map(({ children }) => children ?? []))
      for (const [index, token] of inline.entries()) {
        const href = token.type === "link_open" ? token.attrGet("href")! : "#";
        if (/^(#|[a-z]+:)/.test(href)) continue;
        const [, relative, anchor] = /^([^#]*)(.*)$/.exec(href)!;
        const path = posix.join(folder, relative);
        if (isPage(path)) token.attrSet("href", `/${pathOnSite(path)}${anchor}`);
        else if (sourceUrl !== undefined) token.attrSet("href", `${sourceUrl}/${path}${anchor}`);
        else
          for (const end of [token, inline.slice(index).find(({ type }) => type === "link_close")!])
            Object.assign(end, { type: "text", content: "" });
      }
  });
}

const tabNames = { ts: "TypeScript", python: "Python", go: "Go" };

/** Shows consecutive blocks in different SDK languages as tabs, and removes the code and words that only the tests read. */
function groupLanguages(markdown: MarkdownRenderer): void {
  const block = (language: string): string => `(\`\`\`${language}\\b.*\\n(?:(?!\`\`\`).*\\n)*\`\`\`\\n+)?`;
  const alternatives = new RegExp(`^(?=\`\`\`(?:ts|python)\\b)${Object.keys(tabNames).map(block).join("")}`, "gm");
  markdown.core.ruler.after("normalize", "language-tabs", (state) => {
    state.src = state.src
      .replaceAll(/^<!--\n[\s\S]*?^-->$/gm, "")
      .replaceAll(alternatives, (whole, ...groups) => {
        const tabs = Object.values(tabNames).flatMap(
          (name, i) => groups[i]?.replace(/^(```\w+).*/, `$1 [${name}]`) ?? [],
        );
        return tabs.length > 1 ? `::: code-group\n\n${tabs.join("")}\n:::\n\n` : whole;
      })
      .replaceAll(/^(```\w+) (skip|background|part|output|file=\S+)$/gm, "$1");
  });
}

function drawDiagrams(markdown: MarkdownRenderer): void {
  const renderCode = markdown.renderer.rules.fence!;
  markdown.renderer.rules.fence = (tokens, index, ...rest) =>
    tokens[index].info === "mermaid"
      ? `<Diagram source="${encodeURIComponent(tokens[index].content)}" />`
      : renderCode(tokens, index, ...rest);
}

export default defineConfig({
  title: "Corvo",
  description: "A job queue that needs no other software and never loses an acknowledged job.",
  base: process.env.CORVO_DOCS_BASE,
  srcDir: "..",
  srcExclude: [
    "**/node_modules/**",
    "README.md",
    "{conformance/!(guides),gen,packages/!(testing),proto,server,tools}/**",
  ],
  rewrites: pathOnSite,
  ignoreDeadLinks: "localhostLinks",
  vite: {
    build: { chunkSizeWarningLimit: 4000, reportCompressedSize: false },
    plugins: [
      {
        // Pages outside of docs/ cannot reach docs/node_modules by themselves.
        name: "vue-from-docs",
        enforce: "pre",
        resolveId(id, _importer, { ssr }) {
          if (!/^vue(\/|$)/.test(id)) return;
          return ssr ? { id, external: true } : this.resolve(id, new URL("docs/package.json", root).pathname);
        },
      },
    ],
  },
  markdown: {
    anchor: { slugify: (heading) => slug(heading) },
    // Braces at the end of a line are JSON or placeholders in these pages, and not attributes.
    attrs: { disable: true },
    languageAlias: { haproxy: "ini" },
    config: (markdown) => markdown.use(translateLinks).use(groupLanguages).use(drawDiagrams),
  },
  themeConfig: {
    nav: [
      { text: "Get started", link: "/get-started/install" },
      { text: "Concepts", link: "/concepts/jobs" },
      { text: "Operations", link: "/operations/production-checklist" },
      { text: "API", link: "/reference/api/" },
    ],
    sidebar: sidebar(),
    outline: [2, 3],
    search: { provider: "local" },
  },
});
