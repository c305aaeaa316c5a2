import "./forms.js";
import { showTree } from "./json.js";
import { setUpRefresh } from "./refresh.js";
import { setUpTail } from "./tail.js";

document.addEventListener("keydown", (event) => {
  const search = document.querySelector(".toolbar .wide input");
  if (event.key !== "/" || !search || event.target.matches("input, textarea, select")) return;
  event.preventDefault();
  search.focus();
});

// A view gets the filter in the search box, even if that has not been searched.
document.addEventListener("input", (event) => {
  const link = document.querySelector(".card > header a[href*='/view?']");
  if (link && event.target.name === "filter") link.search = new URLSearchParams({ filter: event.target.value });
});

// A second click while the request is running must not produce a record twice.
let submittedAt = -Infinity;
addEventListener("pageshow", () => { submittedAt = -Infinity; });
document.addEventListener("submit", (event) => {
  if (event.target.method !== "post") return;
  if (event.timeStamp - submittedAt < 15000) event.preventDefault();
  else submittedAt = event.timeStamp;
});

// A field with data-when="from=offset" is shown only while the field "from" has that value.
function showDependentFields() {
  for (const field of document.querySelectorAll("[data-when]")) {
    const [name, value] = field.dataset.when.split("=");
    field.hidden = field.closest("form").elements[name].value !== value;
  }
}
document.addEventListener("change", showDependentFields);
addEventListener("pageshow", showDependentFields);

function showSample(event) {
  const svg = event.target.closest(".plot svg");
  if (!svg) return;
  const chart = svg.closest(".chart");
  const box = svg.getBoundingClientRect();
  const times = chart.dataset.times.split("|");
  const left = event.type === "pointerout";
  const share = left ? 1 : Math.min(Math.max((event.clientX - box.left) / box.width, 0), 1);
  const index = Math.round(share * (times.length - 1));
  svg.querySelector(".cursor").setAttribute("d", left ? "" : `M${100 * index / (times.length - 1)} 0v100`);
  chart.querySelector(".when").textContent = left ? "" : `${times[index]} UTC`;
  for (const value of chart.querySelectorAll("[data-values]")) value.textContent = value.dataset.values.split("|")[index];
}
document.addEventListener("pointermove", showSample);
document.addEventListener("pointerout", showSample);

const showTrees = () => document.querySelectorAll(".record[open] pre[data-json]").forEach(showTree);
document.addEventListener("toggle", showTrees, true);

showTrees();
showDependentFields();
setUpRefresh();
setUpTail();

function showCurrentTabs() {
  for (const current of document.querySelectorAll("nav [aria-current]")) {
    current.parentElement.scrollLeft = current.offsetLeft - innerWidth / 3;
  }
}
showCurrentTabs();
matchMedia("(max-width: 600px)").addEventListener("change", showCurrentTabs);
