const lateMs = 12000;

const live = () => document.getElementById("live");

// A periodic refresh must not replace what the user is reading, selecting or scrolling.
function isBusy() {
  return !getSelection().isCollapsed ||
    live().querySelector(":focus-visible, .plot:hover") !== null ||
    [...live().querySelectorAll(".scroll")].some((table) => table.scrollLeft > 0);
}

// The verdicts of a page are words such as Healthy or down. A new one is shown even to a busy user.
function verdicts(part) {
  return [...part.querySelectorAll(".notice strong, .badge")].map((word) => word.textContent).join("\n");
}

// A page is current, or says that it is paused or not up to date.
export function setUpRefresh() {
  const stale = document.getElementById("stale");
  const paused = document.getElementById("paused"); // Only a live page has it.
  const user = live().dataset.user;
  let answeredAt = Date.now();
  let focused = null;

  function checkAge() {
    if (live().hasAttribute("hx-get") && Date.now() - answeredAt > lateMs) stale.hidden = false;
  }
  setInterval(checkAge, 1000);
  document.addEventListener("visibilitychange", () => {
    checkAge();
    live().dispatchEvent(new Event("refresh"));
  });

  document.addEventListener("htmx:beforeRequest", (event) => {
    if (event.target === live() && document.hidden) event.preventDefault();
  });
  document.addEventListener("htmx:beforeSwap", ({ detail }) => {
    if (!detail.shouldSwap) return;
    const next = new DOMParser().parseFromString(detail.serverResponse, "text/html").getElementById("live");
    if (next?.dataset.user !== user) { // Another tab has logged in or out.
      detail.shouldSwap = false;
      location.reload();
      return;
    }

    const periodic = detail.requestConfig.elt === live();
    detail.shouldSwap = !periodic || !isBusy() || verdicts(next) !== verdicts(live());
    if (paused) paused.hidden = detail.shouldSwap;
    focused = live().querySelector("a:focus")?.href;
  });
  document.addEventListener("htmx:afterSwap", () => {
    [...live().querySelectorAll("a")].find((link) => link.href === focused)?.focus({ preventScroll: true });
  });
  document.addEventListener("htmx:afterRequest", ({ detail }) => {
    stale.hidden = detail.successful === true;
    if (stale.hidden) answeredAt = Date.now();
  });
}
