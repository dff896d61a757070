// Builds and updates elements. Strings only ever become text nodes or attribute values.

export const byId = id => document.getElementById(id);

/** An HTML element. Children may be nested arrays; null, undefined and false are skipped. */
export const html = (name, attributes, ...children) =>
  fill(document.createElement(name), attributes, children);

export const svg = (name, attributes, ...children) =>
  fill(document.createElementNS("http://www.w3.org/2000/svg", name), attributes, children);

const isPresent = value => value !== null && value !== undefined && value !== false;

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (isPresent(value)) setAttribute(element, name, value);
  }
  element.append(...children.flat(Infinity).filter(isPresent));
  return element;
}

function setAttribute(element, name, value) {
  // The Content-Security-Policy forbids style attributes but allows the CSS object model.
  if (name === "style") element.style.cssText = value;
  else element.setAttribute(name, value);
}

/**
 * Gives `parent` these children by changing only what differs, so that a refresh keeps the
 * reader's selection, focus and scroll position.
 */
export function render(parent, ...children) {
  patchChildren(parent, html("div", {}, children));
}

function patchChildren(current, wanted) {
  const children = [...wanted.childNodes];
  children.forEach((child, index) => {
    const existing = current.childNodes[index];
    if (!existing) current.append(child);
    else if (existing.nodeName !== child.nodeName) existing.replaceWith(child);
    else if (!existing.isEqualNode(child)) patch(existing, child);
  });
  while (current.childNodes.length > children.length) current.lastChild.remove();
}

function patch(current, wanted) {
  if (current.nodeType === Node.TEXT_NODE) {
    current.data = wanted.data;
    return;
  }
  for (const name of current.getAttributeNames()) {
    if (!wanted.hasAttribute(name)) current.removeAttribute(name);
  }
  for (const { name, value } of wanted.attributes) {
    if (current.getAttribute(name) !== value) setAttribute(current, name, value);
  }
  patchChildren(current, wanted);
}
