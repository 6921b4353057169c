// Draws a graph whose metrics change each second: the width of an edge is its rate, and the colour its lag.
import {h} from './dom.js';
import {brief, cut, rate} from './format.js';
import {arrange} from './layout.js';
import {scrolling} from './parts.js';

const phoneWidth = 560;
const minScale = 0.8; // below it the text is too small, so the graph scrolls

// lagTone grades a lag by the time that it takes to catch up at the edge's rate.
export function lagTone(lag, perSecond) {
  if (!(lag > 0)) return '';
  const seconds = lag / (perSecond || 0.001);
  return seconds > 60 && lag >= 1000 ? 'bad' : seconds > 5 ? 'warn' : '';
}

// frame turns layers into pixels: from left to right where that fits, else from the top down where that fits better.
function frame({layers, breadth}, available) {
  const phone = available < phoneWidth, box = {width: phone ? 136 : 164, height: 66}, margin = phone ? 8 : 20;
  const gap = Math.max(84, Math.min(190, (available - 2 * margin - layers * box.width) / Math.max(layers - 1, 1)));
  const wide = layers * (box.width + gap) - gap + 2 * margin;
  const down = phone || (wide * minScale > available && breadth * (box.width + 24) < wide);
  const [size, step, space] = down ? [box.height, box.height + 52, phone ? 10 : 24] : [box.width, box.width + gap, 22];
  const pitch = (down ? box.width : box.height) + space;
  const along = layers * step - (step - size) + 2 * margin, across = breadth * pitch + 2 * margin - space;
  const point = (p, side) => {
    const xy = [margin + p.layer * step + size * (side + 1) / 2, margin - space / 2 + p.across * pitch];
    return down ? xy.reverse() : xy;
  };
  return {down, point, box, width: down ? across : along, height: down ? along : across};
}

function edgeView(e, {points, turned}, {down, point}) {
  const hops = points.slice(1).map((p, i) => [point(points[i], 1), point(p, -1)]);
  if (turned) hops.reverse().forEach(hop => hop.reverse());
  const d = hops.map(([a, b], i) => {
    const [x, y] = [(a[0] + b[0]) / 2, (a[1] + b[1]) / 2];
    return `${i ? 'L' : 'M'}${a} C${down ? [a[0], y, b[0], y] : [x, a[1], x, b[1]]} ${b}`;
  }).join(' ');
  const [x, y] = [0, 1].map(i => (hops[0][0][i] + hops[0][1][i]) / 2);
  const width = e.rate > 0 ? Math.min(2.5 + 1.6 * Math.log10(1 + e.rate), 12) : 1.5;
  const key = `${e.from}\n${e.to}`, tone = lagTone(e.lag, e.rate);
  const words = [rate(e.rate), e.lag > 0 && `lag ${brief(e.lag)}`].filter(Boolean);
  const tag = {width: 10 + 6.3 * Math.max(...words.map(w => w.length)), height: 5 + 13 * words.length};
  return {
    line: h('g.edge', {key, class: `${e.rate > 0 ? 'moving' : ''} ${tone}`, style: {'--width': `${width.toFixed(1)}px`}},
      h('path.bed', {d}), h('path.stream', {d})),
    label: h('g.label', {key, class: tone, transform: `translate(${x} ${y - tag.height / 2})`},
      h('rect', {...tag, x: -tag.width / 2, rx: 6}), words.map((word, i) => h('text', {y: 13 + 13 * i, class: i > 0 && 'lag'}, word))),
  };
}

function nodeView(n, [x, y], box) {
  const props = n.onclick ? {href: location.hash, onclick: event => (event.preventDefault(), n.onclick())} : {href: n.href};
  const text = (part, left, y) => h(`text.${part}`, {x: left, y, draw: e => shorten(e, n[part] ?? '', box.width - left - 8)});
  return h(props.href ? 'a.node' : 'g.node', {key: n.id, class: `${n.look} ${n.tone ?? ''}`, ...props},
    h('g', {transform: `translate(${x - box.width / 2} ${y - box.height / 2})`},
      h('title', n.name), h('rect', {...box, rx: 10}), h('circle', {cx: 16, cy: 15, r: 3.5}),
      text('kind', 25, 19), text('name', 12, 38), text('detail', 12, 55)));
}

const shortened = new WeakMap(), ruler = document.createElement('canvas').getContext('2d');

// SVG does not cut a text to its box.
function shorten(element, text, space) {
  if (shortened.get(element) === space + text) return;
  shortened.set(element, space + text);
  const style = getComputedStyle(element);
  ruler.font = `${style.fontWeight} ${style.fontSize} ${style.fontFamily}`;
  let most = Math.min(text.length, 40);
  while (most > 4 && ruler.measureText(cut(text, most)).width > space) most--;
  element.textContent = cut(text, most);
}

// graph makes a function from nodes {id, kind, name, detail, look, tone, href or onclick} and edges {from, to, rate, lag} to a
// drawing. The layout is made again only when nodes or edges have come or gone.
export function graph(label) {
  let shape = '', layout = null;
  return (nodes, edges) => {
    const ids = nodes.map(n => n.id), known = new Set(ids);
    edges = edges.filter(e => known.has(e.from) && known.has(e.to) && e.from !== e.to);
    const page = document.getElementById('page'), padding = parseFloat(getComputedStyle(page).paddingLeft) || 0;
    const space = page.clientWidth - 2 * padding - 2;
    const pairs = edges.map(e => [e.from, e.to]), now = JSON.stringify([ids, pairs, space < phoneWidth]);
    if (now !== shape) [shape, layout] = [now, arrange(ids, pairs, space < phoneWidth)];
    const f = frame(layout, space), scale = Math.max(Math.min(space / f.width, 1), minScale);
    const drawn = edges.map((e, i) => edgeView(e, layout.routes[i], f)), at = n => layout.places.get(n.id);
    const inOrder = nodes.toSorted((a, b) => at(a).layer - at(b).layer || at(a).across - at(b).across); // of the Tab key
    const size = {width: Math.floor(f.width * scale), height: Math.ceil(f.height * scale), viewBox: `0 0 ${f.width} ${f.height}`};
    return scrolling(label, h('svg.graph', size,
      drawn.map(e => e.line), inOrder.map(n => nodeView(n, f.point(at(n), 0), f.box)), drawn.map(e => e.label)));
  };
}
