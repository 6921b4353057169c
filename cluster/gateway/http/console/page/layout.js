// Puts a graph into layers so that edges run one way and cross seldom. It knows nothing of sizes on the screen:
// a place is a layer and a position across, in widths of a node.

const bendWidth = 0.45; // what an edge takes that only passes through a layer

// rank gives each node its layer. An edge that would close a cycle is reversed.
function rank(nodes, edges) {
  const order = [], seen = new Set();
  const visit = node => {
    if (seen.has(node)) return;
    seen.add(node);
    edges.filter(e => e.from === node).forEach(e => visit(e.to));
    order.unshift(node);
  };
  const fed = new Set(edges.map(e => e.to));
  [...nodes.filter(n => !fed.has(n)), ...nodes].forEach(visit);
  for (const e of edges) {
    if (order.indexOf(e.from) > order.indexOf(e.to)) [e.from, e.to, e.turned] = [e.to, e.from, true];
  }
  for (const node of order) {
    for (const e of edges) if (e.from === node) e.to.layer = Math.max(e.to.layer, node.layer + 1);
  }
  // A node without inputs goes in the layer just before its first target.
  for (const node of order) {
    const next = edges.filter(e => e.from === node).map(e => e.to.layer);
    if (next.length && !edges.some(e => e.to === node)) node.layer = Math.min(...next) - 1;
  }
}

// settle moves each place of a layer as near to the middle of its neighbours as the others let it.
function settle(layer, side) {
  const middle = list => list.reduce((total, p) => total + p.across, 0) / list.length;
  for (const p of layer) p.preferred = p[side].length ? middle(p[side]) : p.across;
  layer.sort((a, b) => a.preferred - b.preferred);
  const blocks = [];
  for (const p of layer) {
    let block = {places: [p], width: p.width, start: p.preferred - p.width / 2};
    while (blocks.length && blocks.at(-1).start + blocks.at(-1).width > block.start) {
      const left = blocks.pop(), places = [...left.places, ...block.places];
      const start = (left.start * left.places.length + (block.start - left.width) * block.places.length) / places.length;
      block = {places, width: left.width + block.width, start};
    }
    blocks.push(block);
  }
  for (let {places, start} of blocks) {
    for (const p of places) [p.across, start] = [start + p.width / 2, start + p.width];
  }
}

function arrangeConnected(nodes, edges) {
  rank(nodes, edges);
  const layers = [], put = p => (layers[p.layer] ??= []).push(p) && p;
  nodes.forEach(put);
  for (const e of edges) {
    e.route = [e.from];
    for (let layer = e.from.layer + 1; layer < e.to.layer; layer++) e.route.push(put({layer, width: bendWidth, before: [], after: []}));
    e.route.push(e.to);
    e.route.slice(1).forEach((p, i) => p.before.push(e.route[i]) && e.route[i].after.push(p));
  }
  layers.forEach(layer => layer.forEach((p, i) => p.across = i));
  for (let sweep = 0; sweep < 4; sweep++) {
    layers.toReversed().forEach(layer => layer && settle(layer, 'after'));
    layers.forEach(layer => settle(layer, 'before'));
  }
  const places = layers.flat(), start = Math.min(...places.map(p => p.across - p.width / 2));
  places.forEach(p => p.across -= start);
  return {places, layers: layers.length, breadth: Math.max(...places.map(p => p.across + p.width / 2))};
}

// sideBySide and inTurn put parts together that are not connected, followed by the unconnected nodes.
function sideBySide(parts, alone) {
  const layers = Math.max(...parts.map(part => part.layers), Math.min(alone.length, 4));
  let breadth = 0;
  for (const part of parts) {
    part.places.forEach(p => p.across += breadth);
    breadth += part.breadth;
  }
  alone.forEach((p, i) => Object.assign(p, {layer: i % layers, across: breadth + Math.floor(i / layers) + 0.5}));
  return {layers, breadth: breadth + Math.ceil(alone.length / layers)};
}

function inTurn(parts, alone) {
  const breadth = Math.max(...parts.map(part => part.breadth), Math.min(alone.length, 2));
  let layers = 0;
  for (const part of parts) {
    part.places.forEach(p => Object.assign(p, {layer: p.layer + layers, across: p.across + (breadth - part.breadth) / 2}));
    layers += part.layers;
  }
  alone.forEach((p, i) => Object.assign(p, {layer: layers + (i >> 1), across: Math.max(breadth / 2 - 1, 0) + i % 2 + 0.5}));
  return {layers: layers + Math.ceil(alone.length / 2), breadth};
}

// arrange takes ids and pairs of them, and returns {places: id → place, routes: beside pairs, layers, breadth}.
// With narrow it keeps the breadth small.
export function arrange(ids, pairs, narrow) {
  const places = new Map(ids.map(id => [id, {layer: 0, width: 1, before: [], after: []}]));
  const edges = pairs.map(([from, to]) => ({from: places.get(from), to: places.get(to)}));
  const partOf = new Map([...places.values()].map(p => [p, [p]]));
  for (const {from, to} of edges) {
    const [kept, joined] = [partOf.get(from), partOf.get(to)];
    if (kept !== joined) joined.forEach(p => kept.push(p) && partOf.set(p, kept));
  }
  const parts = [...new Set(partOf.values())].sort((a, b) => b.length - a.length);
  const laid = parts.filter(part => part.length > 1).map(part => arrangeConnected(part, edges.filter(e => partOf.get(e.from) === part)));
  const size = (narrow ? inTurn : sideBySide)(laid, parts.filter(part => part.length === 1).flat());
  return {places, routes: edges.map(e => ({points: e.route, turned: e.turned})), ...size};
}
