// A button that copies a text, also where browsers have no `navigator.clipboard`: on plain HTTP from another machine.

import { element } from "./dom.js";

const OUTCOME_MS = 2_000;

/** `what` completes the button's name for screen readers, such as "address 0x…". */
export function copyButton(text, what) {
  const button = element("button.copy", { type: "button", click });
  let timer;
  function show(outcome, label) {
    button.dataset.outcome = outcome;
    button.title = button.ariaLabel = label;
  }
  async function click() {
    const isCopied = await copy(text, button);
    show(isCopied ? "copied" : "refused", isCopied ? `Copied ${what}` : "The browser refuses to copy");
    clearTimeout(timer);
    timer = setTimeout(show, OUTCOME_MS, "", `Copy ${what}`);
  }
  show("", `Copy ${what}`);
  return button;
}

async function copy(text, button) {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    // Only a selection can be copied. It must be beside the button, because all outside an open dialog is inert.
    const field = element("textarea.unseen", { readonly: "" }, text);
    button.after(field);
    field.focus({ preventScroll: true });
    field.setSelectionRange(0, text.length);
    const isCopied = document.execCommand("copy");
    field.remove();
    button.focus({ preventScroll: true });
    return isCopied;
  }
}
