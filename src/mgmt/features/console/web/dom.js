// SPDX-License-Identifier: LGPL-2.1-or-later
// Builds and updates the page. Strings only ever become text nodes or attribute values.

const SVG_TAGS = new Set(['svg', 'path']);

/**
 * @param {string} selector A tag with classes, such as "p.note".
 * @param {Record<string, string | number | null>} attributes Those that are null are left out.
 * @param {...Child} children
 */
export function element(selector, attributes, ...children) {
  const [tag, ...classes] = selector.split('.');
  const node = SVG_TAGS.has(tag) ? document.createElementNS('http://www.w3.org/2000/svg', tag) :
                                   document.createElement(tag);
  node.classList.add(...classes);
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== null) {
      node.setAttribute(name, String(value));
    }
  }
  append(node, children);
  return node;
}

/**
 * An element without attributes.
 * @param {string} selector
 * @param {...Child} children
 */
export function h(selector, ...children) {
  return element(selector, {}, children);
}

/** @param {Element} parent @param {Child} child */
function append(parent, child) {
  if (Array.isArray(child)) {
    child.forEach(one => append(parent, one));
  } else if (child) {
    parent.append(child);
  }
}

/** @param {ChildNode} old @param {ChildNode} next */
function patchNode(old, next) {
  if (old.nodeName !== next.nodeName) {
    old.replaceWith(next);
  } else if (old instanceof Element && next instanceof Element) {
    old.getAttributeNames()
        .filter(name => !next.hasAttribute(name))
        .forEach(name => old.removeAttribute(name));
    for (const {name, value} of next.attributes) {
      if (old.getAttribute(name) !== value) {
        old.setAttribute(name, value);
      }
    }
    patchChildren(old, next);
  } else if (old.nodeValue !== next.nodeValue) {
    old.nodeValue = next.nodeValue;
  }
}

/** @param {ChildNode} node */
function keyOf(node) {
  return node instanceof Element ? node.getAttribute('data-key') : null;
}

/**
 * Children with the same data-key are the same, wherever they are; others go by position.
 * @param {Element} parent
 * @param {Element} model
 */
function patchChildren(parent, model) {
  const wanted = [...model.childNodes];
  const keys = new Set(wanted.map(keyOf));
  [...parent.childNodes].filter(old => !keys.has(keyOf(old))).forEach(old => old.remove());
  wanted.forEach((next, index) => {
    const old = parent.childNodes[index];
    if (old && keyOf(old) === keyOf(next)) {
      patchNode(old, next);
    } else {
      parent.insertBefore(next, old ?? null);
    }
  });
  [...parent.childNodes].slice(wanted.length).forEach(old => old.remove());
}

/**
 * Changes only what differs, so that focus, selection and scrolling survive a refresh.
 * @param {string} id
 * @param {Child} content
 */
export function update(id, content) {
  const root = /** @type {HTMLElement} */ (document.getElementById(id));
  const focused = root.contains(document.activeElement) ? document.activeElement : null;
  const section = focused?.closest('section');
  patchChildren(root, h('div', content));
  if (focused && !focused.isConnected) {  // the next Tab goes on from where it was
    (section?.isConnected ? section : root).focus({preventScroll: true});
  }
}
