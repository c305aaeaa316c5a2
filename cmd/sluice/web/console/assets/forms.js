// The browser's Back button returns to a form with what the user had entered. Browsers restore no field that has
// autocomplete=off, so the history entry keeps the values. It never keeps a password.
const kept = (form) => [...form.elements].filter((e) => e.name && !["password", "hidden", "submit"].includes(e.type));
const property = (e) => e.type === "checkbox" ? "checked" : "value";

const form = document.querySelector("main form.card:not(#confirmation)");
if (form && !form.action.includes("/login")) {
  form.addEventListener("submit", () => {
    history.replaceState({ fields: Object.fromEntries(kept(form).map((e) => [e.name, e[property(e)]])) }, "");
  });
  addEventListener("pageshow", () => {
    const fields = history.state?.fields ?? {};
    for (const e of kept(form)) {
      if (e.name in fields) e[property(e)] = fields[e.name];
    }
    form.dispatchEvent(new Event("change", { bubbles: true }));
  });
}
