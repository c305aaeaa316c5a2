const maxRows = 1000;
const pollMs = 700;

// The page holds the position, so the tail continues after a pause, a failover or a restart of the broker.
export function setUpTail() {
  const button = document.getElementById("tail");
  if (!button) return;
  const rows = document.getElementById("rows");
  const status = document.getElementById("status");
  let after = button.dataset.after;
  let received = 0;
  let running = null;

  async function poll(signal) {
    const response = await fetch(button.dataset.url, {
      method: "POST", body: new URLSearchParams({ after }), headers: { "HX-Request": "true" }, signal,
    });
    if (response.status === 401) location.reload();
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    if (!response.ok) throw new Error(page.querySelector("[role=alert]")?.textContent ?? response.statusText);
    const batch = page.querySelector("[data-after]");
    after = batch.dataset.after;
    received += batch.querySelectorAll(".record").length;
    for (const row of batch.children) row.classList.add("arrived");
    rows.prepend(...batch.children);
    while (rows.children.length > maxRows) rows.lastElementChild.remove();
    status.textContent = `Live: ${received.toLocaleString("en")} new`;
  }

  async function run(signal) {
    while (!signal.aborted) {
      try {
        if (!document.hidden) await poll(signal);
      } catch (error) {
        if (!signal.aborted) status.textContent = `Retrying. ${error.message}`;
      }
      await new Promise((resolve) => setTimeout(resolve, pollMs));
    }
  }

  function toggle() {
    running?.abort();
    running = running ? null : new AbortController();
    button.ariaPressed = String(running !== null);
    button.textContent = running ? "Pause" : "Resume";
    status.textContent = running ? "Live" : "Paused";
    if (running) run(running.signal);
  }

  button.hidden = false;
  button.addEventListener("click", toggle);
  rows.addEventListener("toggle", (event) => { if (running && event.target.open) toggle(); }, true);
}
