// The settings page.
import { useState } from "react";
import { useSession } from "../../api/session.js";
import { apiUrl } from "../../api/transport.js";
import { Button } from "../../components/button.js";
import { Segments, Select } from "../../components/form.js";
import { PageHead } from "../../components/page-head.js";
import { useServerFact } from "../../live/use-polled.js";
import { signOut } from "../../shell/sign-out.js";
import { applyTheme } from "../../shell/theme.js";
import { chooseZone, ownZone, useZone } from "../../shell/zone.js";

/** A choice that is kept in this browser. The default is not stored. */
function useChoice(name: string, fallback: string): [string, (value: string) => void] {
  const [value, setValue] = useState(() => localStorage.getItem(name) ?? fallback);
  const choose = (next: string): void => {
    if (next === fallback) localStorage.removeItem(name);
    else localStorage.setItem(name, next);
    setValue(next);
    applyTheme();
  };
  return [value, choose];
}

const zones = () => [
  { value: "", label: `Browser time zone (${ownZone()})` },
  ...["UTC", ...Intl.supportedValuesOf("timeZone").filter((name) => name !== "UTC")].map((name) => ({
    value: name,
    label: name.replaceAll("_", " "),
  })),
];

export default function SettingsPage() {
  const [theme, setTheme] = useChoice("theme", "system");
  const [density, setDensity] = useChoice("density", "comfortable");
  const [keys, setKeys] = useChoice("keys", "on");
  const zone = useZone();
  const { who } = useSession();
  const version = useServerFact("serverVersion");
  const facts = [
    ["Name", who.principal],
    ["Role", [who.role, ...who.roles].join(", ")],
    ["Namespace", who.namespace],
    ["Queues", who.queueScope || "all"],
    ["Server", `${apiUrl}${version ? `, version ${version}` : ""}`],
  ];
  return (
    <>
      <PageHead title="Settings" summary="These settings are saved in this browser.">
        {!who.open && <Button onClick={signOut}>Sign out</Button>}
      </PageHead>
      <section className="band" aria-label="Settings">
        <div className="w3 choices">
          <h2>Appearance</h2>
          <Segments
            label="Theme"
            value={theme}
            onChoose={setTheme}
            choices={[
              { value: "system", label: "System" },
              { value: "light", label: "Light" },
              { value: "dark", label: "Dark" },
            ]}
          />
          <Segments
            label="Row density"
            value={density}
            onChoose={setDensity}
            choices={[
              { value: "comfortable", label: "Comfortable" },
              { value: "compact", label: "Compact" },
            ]}
          />
          <h2>Time zone</h2>
          <Select label="Show times in" value={zone} choices={zones()} onChoose={chooseZone} />
          <h2>Keyboard shortcuts</h2>
          <Segments
            label="Keyboard shortcuts"
            value={keys}
            onChoose={setKeys}
            choices={[
              { value: "on", label: "On" },
              { value: "off", label: "Off" },
            ]}
          />
        </div>
        <div className="w3">
          <div className="cap">
            <h2>Your session</h2>
          </div>
          <dl className="facts">
            {facts.map(([name, value]) => (
              <div key={name}>
                <dt>{name}</dt>
                <dd>{value}</dd>
              </div>
            ))}
          </dl>
        </div>
      </section>
    </>
  );
}
