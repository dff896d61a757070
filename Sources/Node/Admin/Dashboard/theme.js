// The choice between the system's theme, light and dark. The browser remembers it if it may.

import { byId } from "./dom.js";

const storageKey = "martlet-theme";

export function startTheme() {
  const menu = byId("theme");
  const apply = () => { document.documentElement.dataset.theme = menu.value; };
  withStorage(storage => { menu.value = storage.getItem(storageKey) ?? ""; });
  apply();
  menu.addEventListener("change", () => {
    apply();
    withStorage(storage => storage.setItem(storageKey, menu.value));
  });
}

function withStorage(use) {
  try {
    use(localStorage);
  } catch {
    // Site data is blocked: the choice lasts until the page is closed.
  }
}
