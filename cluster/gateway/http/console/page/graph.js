// Draws a graph whose metrics change each second: the width of an edge is its rate, and the colour its lag. It is never wider than
// the page.
import {h} from './dom.js';
import {rate} from './format.js';
import {lagMs, lagTime, lagTone} from './lag.js';
import {arrange} from './layout.js';
import {shorten, widthOf, wrap} from './measure.js';

/** @import {Layout, Place, Route} from './layout.js' */
/**
 * @typedef {{id: string, kind: string, name: string, detail?: string, look: string, tone?: string, href?: string,
 *   onclick?: () => unknown}} GraphNode
 * @typedef {import('./live.js').Lagging & {from: string, to: string, rate: number}} GraphEdge
 * @typedef {{width: number, height: number}} Box
 * @typedef {Box & {layout: Layout, down: boolean, box: Box, names: string[][], point: (p: Place, side: number) => number[]}} Frame
 */

const nameFont = '600 13.5px', smallFont = '11.5px'; // as in style.css
const minScale = 0.85; // below it the text is too small
const minBox = 150, maxBox = 250, padding = 12, lineHeight = 17, minGap = 76, margin = 8;

/** @type {(n: number, least: number, most: number) => number} */
const clamp = (n, least, most) => Math.max(least, Math.min(n, most));

/**
 * Lays a graph out in pixels: from left to right where that fits, else from the top down.
 * @param {string[]} titles of the nodes
 * @param {number[][]} pairs
 * @param {number} available
 * @returns {Frame}
 */
function frame(titles, pairs, available) {
  const room = available - 2 * margin, wanted = clamp(Math.max(...titles.map(t => widthOf(t, nameFont))) + 2 * padding + 1, 176, maxBox);
  const unlimited = arrange(titles.length, pairs), down = unlimited.layers * (minBox + minGap) - minGap > room / minScale;
  const space = down ? 14 : 22;
  const fitting = down ? room / (unlimited.breadth + 0.1) - space : (room + minGap) / unlimited.layers - minGap;
  const width = clamp(fitting, minBox, wanted), names = titles.map(t => wrap(t, nameFont, width - 2 * padding, 3));
  const box = {width, height: 49 + lineHeight * Math.max(1, ...names.map(lines => lines.length))};
  const size = down ? box.height : box.width, pitch = (down ? box.width : box.height) + space;
  const layout = down ? arrange(titles.length, pairs, Math.max(room / pitch, 1)) : unlimited;
  const gap = down ? 52 : clamp((room - layout.layers * width) / Math.max(layout.layers - 1, 1), minGap, 150);
  const along = layout.layers * (size + gap) - gap + 2 * margin, across = layout.breadth * pitch + 2 * margin;
  return {
    layout, down, box, names, width: down ? across : along, height: down ? along : across,
    point(p, side) {
      const xy = [margin + p.layer * (size + gap) + size * (side + 1) / 2, margin + p.across * pitch];
      return down ? xy.reverse() : xy;
    },
  };
}

/** @type {(a: number[], b: number[], t: number) => number[]} */
const between = (a, b, t) => a.map((n, i) => n + (b[i] - n) * t);

/**
 * A point of a Bézier curve, by de Casteljau's algorithm.
 * @type {(curve: number[][], t: number) => number[]}
 */
const onCurve = (curve, t) => curve.length === 1 ? curve[0] : onCurve(curve.slice(1).map((p, i) => between(curve[i], p, t)), t);

/**
 * @param {GraphEdge} e
 * @param {Route} route
 * @param {Frame} frame
 */
function edgeView(e, {from, to, points, turned}, {down, point}) {
  // An edge bends near the end that it shares with others, and has its label near the other end.
  const fan = Math.sign(from.after.length - to.before.length), bend = 0.5 - 0.35 * fan;
  const curves = points.slice(1).map((p, i) => {
    const a = point(points[i], 1), b = point(p, -1), [x, y] = between(a, b, bend);
    return down ? [a, [a[0], y], [b[0], y], b] : [a, [x, a[1]], [x, b[1]], b];
  });
  const [x, y] = onCurve(curves[fan < 0 ? 0 : curves.length - 1], 0.5 + 0.27 * fan);
  if (turned) curves.reverse().forEach(curve => curve.reverse());
  const d = curves.map(([start, ...rest], i) => `${i ? 'L' : 'M'}${start} C${rest}`).join(' ');
  const width = e.rate > 0 ? Math.min(2.5 + 1.6 * Math.log10(1 + e.rate), 12) : 1.5;
  const key = `${e.from}\n${e.to}`, tone = lagTone(e);
  const words = lagMs(e) >= 1000 ? [rate(e.rate), `lag ${lagTime(e)}`] : [rate(e.rate)];
  const tag = {width: 10 + 6.3 * Math.max(...words.map(w => w.length)), height: 5 + 13 * words.length};
  return {
    line: h('g.edge', {key, class: `${e.rate > 0 ? 'moving' : ''} ${tone}`, style: {'--width': `${width.toFixed(1)}px`}},
      h('path.bed', {d}), h('path.stream', {d})),
    label: h('g.label', {key, class: tone, transform: `translate(${x} ${y - tag.height / 2})`},
      h('rect', {...tag, x: -tag.width / 2, rx: 6}), words.map((word, i) => h('text', {y: 13 + 13 * i, class: i > 0 && 'lag'}, word))),
  };
}

/**
 * @param {GraphNode} n
 * @param {number} index
 * @param {Frame} frame
 */
function nodeView(n, index, {layout, box, names, point}) {
  /** @param {Event} event */
  const onclick = event => {
    event.preventDefault();
    n.onclick?.();
  };
  const props = n.onclick ? {href: location.hash, onclick} : {href: n.href};
  const [x, y] = point(layout.places[index], 0), lines = names[index], first = box.height / 2 + 5 - lineHeight * (lines.length - 1) / 2;
  return h(props.href ? 'a.node' : 'g.node', {key: n.id, class: `${n.look} ${n.tone ?? ''}`, ...props},
    h('g', {transform: `translate(${x - box.width / 2} ${y - box.height / 2})`},
      h('title', n.name), h('rect', {...box, rx: 10}), h('circle', {cx: 16, cy: 15, r: 3.5}),
      h('text.kind', {x: 25, y: 19}, shorten(n.kind, smallFont, box.width - 33)),
      lines.map((line, i) => h('text.name', {x: padding, y: first + lineHeight * i}, line)),
      h('text.detail', {x: padding, y: box.height - 11}, shorten(n.detail ?? '', smallFont, box.width - padding - 8))));
}

/** The width within a card that spans the page. */
function availableWidth() {
  const page = document.querySelector('main') ?? document.body;
  return page.clientWidth - 2 * (parseFloat(getComputedStyle(page).paddingLeft) || 0) - 2;
}

/**
 * Makes a function that draws a graph. The layout is made again only when its nodes or edges, or the window, have changed.
 * @param {string} label
 * @returns {(nodes: GraphNode[], edges: GraphEdge[]) => import('./dom.js').Child}
 */
export function graph(label) {
  /** @type {{shape: string, frame: Frame} | undefined} */
  let last;
  return (nodes, edges) => {
    if (!nodes.length) return null;
    const indexes = new Map(nodes.map((n, i) => [n.id, i]));
    edges = edges.filter(e => indexes.has(e.from) && indexes.has(e.to) && e.from !== e.to);
    const pairs = edges.map(e => [e.from, e.to].map(id => indexes.get(id) ?? 0)), titles = nodes.map(n => n.name);
    const available = availableWidth(), shape = JSON.stringify([titles, pairs, available]);
    if (last?.shape !== shape) last = {shape, frame: frame(titles, pairs, available)};
    const f = last.frame, {places, routes} = f.layout, drawn = edges.map((e, i) => edgeView(e, routes[i], f));
    const tabOrder = [...nodes.keys()].sort((a, b) => places[a].layer - places[b].layer || places[a].across - places[b].across);
    return h('div.drawing', {role: 'group', 'aria-label': label}, h('svg.graph', {width: f.width, viewBox: `0 0 ${f.width} ${f.height}`},
      drawn.map(e => e.line), tabOrder.map(i => nodeView(nodes[i], i, f)), drawn.map(e => e.label)));
  };
}
