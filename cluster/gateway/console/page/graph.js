// Draws a graph whose figures change each second: the width of an edge is its rate, and the colour its lag.
import {h} from './dom.js';
import {brief, cut, rate} from './format.js';
import {arrange} from './layout.js';
import {scrolling} from './parts.js';

const box = {width: 164, height: 66}, margin = 20;
const leastScale = 0.8; // below it the words are too small: the graph scrolls

// behind grades a lag by the time that it takes to catch up at the edge's rate.
export function behind(lag, perSecond) {
  if (!(lag > 0)) return '';
  const seconds = lag / (perSecond || 0.001);
  return seconds > 60 && lag >= 1000 ? 'bad' : seconds > 5 ? 'warn' : '';
}

// frame turns layers into pixels: from left to right where that fits, else from the top down where that fits better.
function frame({layers, breadth}, room) {
  const gap = Math.max(84, Math.min(190, (room - 2 * margin - layers * box.width) / Math.max(layers - 1, 1)));
  const wide = layers * (box.width + gap) - gap + 2 * margin, narrow = breadth * (box.width + 16) + 2 * margin - 16;
  const down = wide * leastScale > room && narrow < wide;
  const [size, step, pitch] = down ? [box.height, box.height + 52, box.width + 16] : [box.width, box.width + gap, box.height + 22];
  const along = layers * step - (step - size) + 2 * margin, across = breadth * pitch + 2 * margin - 16;
  const point = (p, side) => {
    const xy = [margin + p.layer * step + size * (side + 1) / 2, margin - 8 + p.across * pitch];
    return down ? xy.reverse() : xy;
  };
  return {down, point, width: down ? across : along, height: down ? along : across};
}

function edgeView(e, {points, turned}, {down, point}) {
  const hops = points.slice(1).map((p, i) => [point(points[i], 1), point(p, -1)]);
  if (turned) hops.reverse().forEach(hop => hop.reverse());
  const d = hops.map(([a, b], i) => {
    const [x, y] = [(a[0] + b[0]) / 2, (a[1] + b[1]) / 2];
    return `${i ? 'L' : 'M'}${a} C${down ? [a[0], y, b[0], y] : [x, a[1], x, b[1]]} ${b}`;
  }).join(' ');
  // The label stands nearer to the end that fewer edges share.
  const [[a, b], [from, to]] = [hops[0], turned ? [points.at(-1), points.at(-2)] : points];
  const t = 0.5 + 0.14 * Math.sign(from.after.length - to.before.length) * (turned ? -1 : 1), bent = t * t * (3 - 2 * t);
  const [x, y] = [0, 1].map(i => a[i] + (b[i] - a[i]) * (i === +down ? 0.5 + (t - 0.5) * 0.8 : bent));
  const width = e.rate > 0 ? Math.min(2.5 + 1.6 * Math.log10(1 + e.rate), 12) : 1.5, key = `${e.from}\n${e.to}`, tone = behind(e.lag, e.rate);
  const [dx, dy, anchor] = down ? [width / 2 + 7, e.lag > 0 ? -2 : 4, 'start'] : [0, -width / 2 - 6, 'middle'];
  return {
    line: h('g.edge', {key, class: `${e.rate > 0 ? 'moving' : ''} ${tone}`, style: {'--width': `${width.toFixed(1)}px`}},
      h('path.bed', {d}), h('path.stream', {d})),
    label: h('g.label', {key, class: tone, 'text-anchor': anchor},
      e.rate != null && h('text', {x: x + dx, y: y + dy}, rate(e.rate)),
      e.lag > 0 && h('text.lag', {x: x + dx, y: y + (down ? 12 : width / 2 + 14)}, `lag ${brief(e.lag)}`)),
  };
}

function nodeView(n, [x, y]) {
  const onkeydown = n.onclick && (event => event.key === ' ' && (event.preventDefault(), n.onclick()));
  const props = n.onclick ? {href: location.hash, onclick: event => (event.preventDefault(), n.onclick()), onkeydown} : {href: n.href};
  return h(props.href ? 'a.node' : 'g.node', {key: n.id, class: `${n.look} ${n.tone ?? ''}`, ...props},
    h('g', {transform: `translate(${x - box.width / 2} ${y - box.height / 2})`},
      h('title', n.name), h('rect', {...box, rx: 10}), h('circle', {cx: 16, cy: 15, r: 3.5}),
      h('text.kind', {x: 25, y: 19}, cut(n.kind, 21)), h('text.name', {x: 12, y: 38, draw: e => shorten(e, n.name)}),
      h('text.detail', {x: 12, y: 55}, cut(n.detail ?? '', 25))));
}

const shortened = new WeakMap();

// SVG does not cut a text to its box.
function shorten(element, name) {
  if (shortened.get(element) === name) return;
  shortened.set(element, name);
  let most = Math.min(name.length, 32);
  do element.textContent = cut(name, most--); while (most > 4 && element.getComputedTextLength() > box.width - 22);
}

// graph makes a function from nodes {id, kind, name, detail, look, tone, href or onclick} and edges {from, to, rate, lag} to a
// drawing. The layout is made again only when nodes or edges have come or gone.
export function graph(label) {
  let shape = '', layout = null;
  return (nodes, edges) => {
    const ids = nodes.map(n => n.id), known = new Set(ids);
    edges = edges.filter(e => known.has(e.from) && known.has(e.to) && e.from !== e.to);
    const pairs = edges.map(e => [e.from, e.to]), now = JSON.stringify([ids, pairs]);
    if (now !== shape) [shape, layout] = [now, arrange(ids, pairs)];
    const page = document.getElementById('page'), room = page.clientWidth - 2 * parseFloat(getComputedStyle(page).paddingLeft) - 2;
    const f = frame(layout, room), scale = Math.max(Math.min(room / f.width, 1), leastScale);
    const drawn = edges.map((e, i) => edgeView(e, layout.routes[i], f)), at = n => layout.places.get(n.id);
    const inOrder = nodes.toSorted((a, b) => at(a).layer - at(b).layer || at(a).across - at(b).across); // of the Tab key
    const size = {width: Math.floor(f.width * scale), height: Math.ceil(f.height * scale), viewBox: `0 0 ${f.width} ${f.height}`};
    return scrolling(label, h('svg.graph', size,
      drawn.map(e => e.line), inOrder.map(n => nodeView(n, f.point(at(n), 0))), drawn.map(e => e.label)));
  };
}
