// A page is a function from state to elements; render updates only what differs from the last call.
// Strings become text nodes and attributes, and nothing here parses markup.

/**
 * Attributes and on… handlers, and: key identifies a child among its siblings; style is an object; mount, draw and unmount are given the
 * element when it is new, after each render, and when it has left the document.
 * @typedef {Record<string, any>} Props
 */
/** @typedef {{tag: string, props: Props, children: Child[]}} Description */
/** @typedef {unknown} Child a Description, a list of children, or a value to show as text; null, undefined and false are left out */
/** @typedef {() => Child} View */

const svg = new Set(['svg', 'g', 'path', 'rect', 'text', 'title', 'circle']);
const reserved = new Set(['key', 'mount', 'draw', 'unmount']);

/** @type {WeakMap<Node, {props?: Props, nodes: Map<string, ChildNode>}>} what each element was last made from */
const drawn = new WeakMap();

/** @type {Set<Element>} the elements that have an unmount hook */
const mounted = new Set();

/** @type {WeakSet<object>} what h has made: an object from a response is never taken for an element, whatever its keys */
const descriptions = new WeakSet();

/**
 * @param {any} child
 * @returns {child is Description}
 */
const isDescription = child => descriptions.has(child);

/**
 * Describes an element: h('a.name', {href}, 'text', [more]).
 * @param {string} name
 * @param {...Child} children the first may be Props
 * @returns {Description}
 */
export function h(name, ...children) {
  const hasProps = children[0]?.constructor === Object && !isDescription(children[0]);
  let props = /** @type {Props} */ (hasProps ? children.shift() : {});
  const [tag, ...classes] = name.split('.');
  if (classes.length) props = {...props, class: [...classes, props.class].filter(Boolean).join(' ')};
  const description = {tag, props, children};
  descriptions.add(description);
  return description;
}

/**
 * Shows an element that a library owns. Rendering never changes what is in it.
 * @param {Element} element
 */
export const host = element => h('div.host', {
  draw: (/** @type {Element} */ parent) => element.parentNode === parent || parent.replaceChildren(element),
});

/**
 * A child without a key is identified by its index, so an optional child does not disturb the inputs beside it.
 * @param {Child[]} children
 * @param {string} place
 * @param {Map<string, Description | string>} into
 */
function flatten(children, place, into) {
  children.forEach((child, i) => {
    if (Array.isArray(child)) return flatten(child, `${place}${i}.`, into);
    if (child == null || child === false) return;
    if (!isDescription(child)) return into.set(`# ${place}${i}`, String(child));
    into.set(`${child.tag} ${place}${child.props.key === undefined ? i : `=${child.props.key}`}`, child);
  });
  return into;
}

/**
 * @param {HTMLElement} element
 * @param {Props} props
 * @param {Props} before
 */
function setProps(element, props, before) {
  for (const name of Object.keys({...before, ...props})) {
    const value = props[name];
    if (value === before[name] || reserved.has(name)) continue;
    // A handler that returned false would swallow the key.
    if (name.startsWith('on')) Reflect.set(element, name, (/** @type {Event} */ event) => void value?.(event));
    else if (name === 'style') Object.entries(value ?? {}).forEach(([k, v]) => element.style.setProperty(k, v));
    else if (value == null || value === false) element.removeAttribute(name);
    else element.setAttribute(name, value === true ? '' : value);
  }
}

/**
 * @param {Description | string} child
 * @param {Element} parent
 */
function create(child, parent) {
  if (typeof child === 'string') return document.createTextNode(child);
  if (svg.has(child.tag) || parent instanceof SVGElement) return document.createElementNS('http://www.w3.org/2000/svg', child.tag);
  return document.createElement(child.tag);
}

/**
 * @param {Element} parent
 * @param {Child[]} children
 * @param {(() => void)[]} hooks
 * @returns {Map<string, ChildNode>}
 */
function patch(parent, children, hooks) {
  const had = drawn.get(parent)?.nodes;
  if (!had) parent.replaceChildren();
  const wanted = flatten(children, '', new Map()), nodes = new Map();
  had?.forEach((node, key) => wanted.has(key) || node.remove());
  let next = parent.firstChild;
  for (const [key, child] of wanted) {
    const old = had?.get(key), node = old ?? create(child, parent);
    nodes.set(key, node);
    if (node === next) next = next.nextSibling;
    else place(parent, node, next);
    if (typeof child === 'string') {
      if (node.nodeValue !== child) node.nodeValue = child;
      continue;
    }
    const element = /** @type {HTMLElement} */ (node);
    setProps(element, child.props, drawn.get(node)?.props ?? {});
    drawn.set(node, {props: child.props, nodes: patch(element, child.children, hooks)});
    if (!old && child.props.mount) hooks.push(() => child.props.mount(node));
    if (child.props.unmount) mounted.add(element);
    if (child.props.draw) hooks.push(() => child.props.draw(node));
  }
  return nodes;
}

/**
 * An element that is moved loses the focus, and a list that is sorted by a rate moves each second.
 * @param {Element} parent
 * @param {Node} node
 * @param {Node | null} before
 */
function place(parent, node, before) {
  const focused = node.contains(document.activeElement) && document.activeElement;
  parent.insertBefore(node, before);
  if (focused instanceof HTMLElement || focused instanceof SVGElement) focused.focus({preventScroll: true});
}

/**
 * @param {Element} root
 * @param {...Child} children
 */
export function render(root, ...children) {
  /** @type {(() => void)[]} */
  const hooks = [];
  drawn.set(root, {nodes: patch(root, children, hooks)});
  for (const element of mounted) {
    if (element.isConnected) continue;
    mounted.delete(element);
    drawn.get(element)?.props?.unmount?.(element);
  }
  hooks.forEach(hook => hook());
}

let paint = () => {}, due = false;

/** @param {() => void} f */
export function paintWith(f) { paint = f; }

// redraw schedules a render before the next frame, once however often it is called.
export function redraw() {
  if (due) return;
  due = true;
  requestAnimationFrame(() => {
    due = false;
    paint();
  });
}
