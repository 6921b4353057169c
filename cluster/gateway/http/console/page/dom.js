// A page is a function from state to elements; render updates only what differs from the last call.
// Strings become text nodes and attributes, and nothing here parses markup.

const svg = new Set(['svg', 'g', 'path', 'rect', 'text', 'title', 'circle']);
const drawn = new WeakMap(); // element → the description that it was last made from

// h describes an element: h('a.name', {href}, 'text', [more]). Children that are null or false are left out.
// Besides attributes and on… handlers: key identifies a child among its siblings, style is an object, mount and draw are given the element.
export function h(name, props, ...children) {
  if (props?.constructor !== Object || props.tag) [props, children] = [{}, [props, ...children]];
  const [tag, ...classes] = name.split('.');
  if (classes.length) props = {...props, class: [...classes, props.class].filter(Boolean).join(' ')};
  return {tag, props, children};
}

// A child without a key is identified by its index, so an optional child does not disturb the inputs beside it.
function flatten(children, place, into) {
  children.forEach((child, i) => {
    if (Array.isArray(child)) return flatten(child, `${place}${i}.`, into);
    if (child == null || child === false) return;
    const key = child.props?.key === undefined ? place + i : `${place}=${child.props.key}`;
    into.set(`${child.tag ?? '#'} ${key}`, child.tag ? child : String(child));
  });
  return into;
}

function setProps(element, props, before) {
  for (const name of Object.keys({...before, ...props})) {
    const value = props[name];
    if (value === before[name] || name === 'key' || name === 'mount' || name === 'draw') continue;
    if (name.startsWith('on')) element[name] = event => void value?.(event); // to return false would swallow the key
    else if (name === 'style') Object.entries(value ?? {}).forEach(([k, v]) => element.style.setProperty(k, v));
    else if (value == null || value === false) element.removeAttribute(name);
    else element.setAttribute(name, value === true ? '' : value);
  }
}

function create(child, parent) {
  if (!child.tag) return document.createTextNode(child);
  if (svg.has(child.tag) || parent instanceof SVGElement) return document.createElementNS('http://www.w3.org/2000/svg', child.tag);
  return document.createElement(child.tag);
}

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
    if (!child.tag) {
      if (node.data !== child) node.data = child;
      continue;
    }
    setProps(node, child.props, drawn.get(node)?.props ?? {});
    drawn.set(node, {props: child.props, nodes: patch(node, child.children, hooks)});
    if (!old && child.props.mount) hooks.push(() => child.props.mount(node));
    if (child.props.draw) hooks.push(() => child.props.draw(node));
  }
  return nodes;
}

// An element that is moved loses the focus, and a list that is sorted by a rate moves each second.
function place(parent, node, before) {
  const focused = node.contains(document.activeElement) && document.activeElement;
  parent.insertBefore(node, before);
  if (focused) focused.focus({preventScroll: true});
}

export function render(root, ...children) {
  const hooks = [];
  drawn.set(root, {nodes: patch(root, children, hooks)});
  hooks.forEach(hook => hook());
}

let paint = () => {}, due = false;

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
