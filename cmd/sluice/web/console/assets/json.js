const tokenPattern = /"[^"\\]*(?:\\.[^"\\]*)*"|[{[]\s*[}\]]|[{}[\],:]|[^\s{}[\],:"]+/g;
const maxTokens = 50000;
const maxDepth = 100;

function element(tag, className, textContent = "") {
  return Object.assign(document.createElement(tag), { className, textContent });
}

function foldButton(bracket) {
  const button = element("button", "json-fold", bracket);
  button.title = "Collapse or expand";
  button.ariaExpanded = "true";
  button.addEventListener("click", () => { button.ariaExpanded = String(button.ariaExpanded !== "true"); });
  return button;
}

// Replaces valid JSON with a collapsible tree. JSON.parse would round 64-bit numbers and drop repeated names.
export function showTree(pre) {
  delete pre.dataset.json;
  const tokens = pre.textContent.match(tokenPattern) ?? [];
  if (tokens.length > maxTokens) return;
  const open = [document.createDocumentFragment()];
  for (const [i, token] of tokens.entries()) {
    const parent = open.at(-1);
    if (token === "{" || token === "[") {
      if (open.push(element("div", "json-members")) > maxDepth) return;
      parent.append(foldButton(token), open.at(-1));
    } else if (token === "}" || token === "]") {
      open.pop();
      open.at(-1).append(token);
    } else if (token === "," || token === ":") {
      parent.append(token === "," ? ",\n" : ": ");
    } else if (tokens[i + 1] === ":") {
      parent.append(element("span", "json-name", token));
    } else {
      parent.append(element("span", token.startsWith('"') ? "json-string" : "json-literal", token));
    }
  }
  pre.replaceChildren(open[0]);
}
