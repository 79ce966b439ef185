// Makes elements. Whatever comes from the chain is hostile, so strings only ever become text, never HTML.

const stillness = matchMedia("(prefers-reduced-motion: reduce)");

export const find = (selector) => document.querySelector(selector);

export const mayMove = () => !stillness.matches;

/** An element such as "a.tile.hued". Functions among the attributes listen to events, and "--names" are for CSS. */
export function element(name, attributes, ...children) {
  const [tag, ...classes] = name.split(".");
  const isDrawn = tag === "svg" || tag === "path";
  const made = isDrawn ? document.createElementNS("http://www.w3.org/2000/svg", tag) : document.createElement(tag);
  made.classList.add(...classes.filter(Boolean));
  for (const [key, value] of Object.entries(attributes)) {
    if (typeof value === "function") made.addEventListener(key, value);
    else if (key.startsWith("--")) made.style.setProperty(key, value);
    else made.setAttribute(key, value);
  }
  return fill(made, children);
}

/** Replace the children. Lists are flattened, and false, null and "" are left out. */
export function fill(parent, ...children) {
  parent.replaceChildren(...children.flat(Infinity).filter((child) => child || child === 0));
  return parent;
}

/** Set a text. If it is the same, the browser has nothing to paint, and a screen reader nothing to say. */
export function write(parent, text) {
  if (parent.textContent !== text) parent.textContent = text;
}
