// Loaded before the first paint, so that a stored theme does not flash.
document.documentElement.dataset.theme = localStorage.getItem("sluice-theme") ?? "";

document.addEventListener("click", (event) => {
  if (event.target.id !== "theme") return;
  const { dataset } = document.documentElement;
  const dark = dataset.theme ? dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  dataset.theme = dark ? "light" : "dark";
  localStorage.setItem("sluice-theme", dataset.theme);
});
