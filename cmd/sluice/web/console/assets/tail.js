const maxRows = 1000;
const pollMs = 700;

// isEdited reports whether a field differs from the search that the page shows.
function isEdited(field) {
  if (field.type === "checkbox") return field.checked !== field.defaultChecked;
  if (field.options) return field.selectedIndex !== Math.max([...field.options].findIndex((o) => o.defaultSelected), 0);
  return field.value !== field.defaultValue;
}

// pinExport makes the export select the range of offsets that the page shows in each partition.
function pinExport(card) {
  const records = card.querySelectorAll(".record");
  if (records.length === 0) return;
  const ranges = new Map();
  for (const { dataset } of records) {
    const offset = Number(dataset.offset);
    const range = ranges.get(dataset.partition) ?? { low: offset, high: offset };
    ranges.set(dataset.partition, { low: Math.min(range.low, offset), high: Math.max(range.high, offset + 1) });
  }

  const cursor = (end) => [...ranges].map(([partition, range]) => `${partition}-${range[end]}`).join(".");
  const link = card.querySelector("header a[href*='download=']");
  const url = new URL(link.href);
  url.searchParams.set("after", cursor("low"));
  url.searchParams.set("cursor", cursor("high"));
  url.searchParams.set("limit", records.length);
  link.href = url;
}

function showOffline(partitions) {
  const notice = document.getElementById("offline");
  const list = notice.querySelector("span");
  if (list.textContent === partitions) return;
  list.textContent = partitions;
  notice.hidden = partitions === "";
  if (notice.hidden) document.querySelector(".heading .badge.bad")?.remove();
}

// The page holds the position, so the tail continues after a pause, a failover or a restart of the broker.
export function setUpTail() {
  const button = document.getElementById("tail");
  if (!button) return;
  const rows = document.getElementById("rows");
  const status = document.getElementById("status");
  const search = document.querySelector("form.toolbar");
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
    pinExport(rows.parentElement);
    showOffline(batch.dataset.offline);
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

  // A search that was typed but not sent is sent first, and its page starts the tail.
  function press() {
    if (running || ![...search.querySelectorAll("input, select")].some(isEdited)) return toggle();
    search.elements.from.value = "";
    search.action = `${location.pathname}#tail`;
    search.requestSubmit();
  }

  button.hidden = false;
  button.addEventListener("click", press);
  if (location.hash === "#tail") {
    history.replaceState(null, "", location.pathname + location.search);
    button.focus();
    toggle();
  }
  rows.addEventListener("toggle", (event) => { if (running && event.target.open) toggle(); }, true);
}
