// Pages build their whole content anew with h(), and patch() changes only what differs on the screen, which keeps the
// focus, the selection and the scroll position. Strings always become text nodes, so data can never be taken for markup.

const svgTags = new Set(['svg', 'path']);
const handlers = ['onclick', 'oninput', 'onchange', 'onsubmit', 'onpointermove', 'onpointerleave'];

/** Makes an element, as in h('td.number', { title }, text). Children and attributes that are null or false are left out. */
export function h(selector, ...rest) {
  const [tag, ...classes] = selector.split('.');
  const element = svgTags.has(tag) ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
  const attributes = rest[0]?.constructor === Object ? rest.shift() : {};
  for (const [name, value] of Object.entries(attributes)) {
    if (handlers.includes(name)) {
      element[name] = value;
    } else if (value != null && value !== false) {
      set(element, name, value === true ? '' : value);
    }
  }
  if (classes.length) {
    element.classList.add(...classes);
  }
  element.append(...flatten(rest));
  return element;
}

/** Makes the children of an element equal to the given content. */
export function patch(parent, content) {
  const fresh = flatten([content]).map(child => child instanceof Node ? child : document.createTextNode(child));
  fresh.forEach((node, place) => {
    const old = parent.childNodes[place];
    if (!old) {
      parent.append(node);
    } else if (old.nodeName !== node.nodeName || old.dataset?.key !== node.dataset?.key) {
      old.replaceWith(node);
    } else if (old instanceof Element) {
      patchElement(old, node);
    } else if (old.data !== node.data) {
      old.data = node.data;
    }
  });
  while (parent.childNodes.length > fresh.length) {
    parent.lastChild.remove();
  }
}

/**
 * Keeps the focus on the same control while the page changes, also if its row moves. If that control is gone, the focus goes to the
 * fallback. Otherwise it could stay on an element that now does something else.
 */
export function keepingFocus(fallback, change) {
  const nameOf = one => JSON.stringify([one.tagName, one.closest('tr')?.dataset.key, one.getAttribute('href'), one.matches('a, button') && one.textContent]);
  const before = document.activeElement;
  const name = fallback.contains(before) && before !== fallback && nameOf(before);
  change();
  if (name && !(before.isConnected && nameOf(before) === name)) {
    ([...fallback.querySelectorAll(before.tagName)].find(one => one.matches('a, button') && nameOf(one) === name) ?? fallback).focus({ preventScroll: true });
  }
}

function patchElement(old, fresh) {
  // What the user has unfolded stays open.
  old.getAttributeNames().filter(name => !fresh.hasAttribute(name) && name !== 'open').forEach(name => old.removeAttribute(name));
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value) {
      set(old, name, value);
      if (name === 'value' && old !== document.activeElement) {
        old.value = value;
      }
    }
  }
  handlers.forEach(name => { old[name] = fresh[name]; });
  const chosen = fresh instanceof HTMLSelectElement ? fresh.value : null;
  patch(old, [...fresh.childNodes]);
  if (chosen !== null && old.value !== chosen) {
    old.value = chosen;
  }
}

// The content security policy forbids style attributes, but not styles that a script sets.
function set(element, name, value) {
  if (name === 'style') {
    element.style.cssText = value;
  } else {
    element.setAttribute(name, value);
  }
}

// A child that is left out keeps its place as an empty text. Otherwise all that follows it would move when it comes or goes,
// and patch() would replace a form while it is being filled in.
const flatten = children => children.flat(Infinity).map(child => child == null || child === false ? '' : child);
