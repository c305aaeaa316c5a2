// The browser's Back button returns to a form with what the user had entered. Browsers restore no field that has
// autocomplete=off, so the tab keeps the values of its last form. It never keeps a password or a login.
const storageKey = "last-form";
const kept = (form) => [...form.elements].filter((e) => e.name && !["password", "hidden", "submit"].includes(e.type));
const property = (e) => e.type === "checkbox" ? "checked" : "value";

function save(form) {
  const fields = Object.fromEntries(kept(form).map((e) => [e.name, e[property(e)]]));
  sessionStorage.setItem(storageKey, JSON.stringify({ action: form.action, fields }));
}

function restore(form) {
  const saved = JSON.parse(sessionStorage.getItem(storageKey));
  if (saved?.action !== form.action) return;
  for (const e of kept(form)) {
    if (e.name in saved.fields) e[property(e)] = saved.fields[e.name];
  }
  form.dispatchEvent(new Event("change", { bubbles: true }));
}

// A browser may have no storage, or too little for a large record. The form then works without it.
function attempt(step) {
  try {
    step();
  } catch (error) {
    if (!(error instanceof DOMException)) throw error;
  }
}

const form = document.querySelector("main form.card:not(#confirmation)");
if (document.querySelector("main.bare") && location.pathname.endsWith("/login")) {
  attempt(() => sessionStorage.removeItem(storageKey));
} else if (form) {
  form.addEventListener("submit", () => attempt(() => save(form)));
  addEventListener("pageshow", (event) => {
    const returned = event.persisted || performance.getEntriesByType("navigation")[0]?.type === "back_forward";
    if (returned) attempt(() => restore(form));
  });
}
