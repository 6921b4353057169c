// Puts a graph into layers so that edges run one way and cross seldom. It knows nothing of sizes on the screen:
// a place is a layer and a position across, in widths of a node.

/** @typedef {{layer: number, across: number, width: number, preferred: number, before: Place[], after: Place[]}} Place */
/** @typedef {{from: Place, to: Place, points: Place[], turned: boolean}} Route turned: the edge runs against the layers */
/** @typedef {{layers: number, breadth: number}} Size */
/** @typedef {Size & {places: Place[]}} Part a connected part of the graph */
/** @typedef {Size & {places: Place[], routes: Route[]}} Layout */

const bendWidth = 0.45; // what an edge takes that only passes through a layer, if there is room

/** @type {(layer: number, width: number) => Place} */
const newPlace = (layer, width) => ({layer, width, across: 0, preferred: 0, before: [], after: []});

/**
 * Sorts nodes so that all edges lead forward. An edge that would close a cycle is reversed.
 * @param {Place[]} nodes
 * @param {Route[]} edges
 */
function topological(nodes, edges) {
  /** @type {Place[]} */
  const order = [];
  const seen = new Set(), fed = new Set(edges.map(e => e.to));
  /** @param {Place} node */
  const visit = node => {
    if (seen.has(node)) return;
    seen.add(node);
    edges.filter(e => e.from === node).reverse().forEach(e => visit(e.to));
    order.unshift(node);
  };
  [...nodes.filter(n => !fed.has(n)), ...nodes].forEach(visit);
  for (const e of edges) {
    if (order.indexOf(e.from) > order.indexOf(e.to)) [e.from, e.to, e.turned] = [e.to, e.from, true];
  }
  return order;
}

/**
 * Gives each node the first layer after its inputs that has room.
 * @param {Place[]} nodes
 * @param {Route[]} edges
 * @param {number} capacity of a layer, in nodes
 */
function rank(nodes, edges, capacity) {
  const order = topological(nodes, edges), filled = nodes.map(() => 0);
  for (const node of order) {
    while (filled[node.layer] >= capacity) node.layer++;
    filled[node.layer]++;
    for (const e of edges) if (e.from === node) e.to.layer = Math.max(e.to.layer, node.layer + 1);
  }
  // A node without inputs goes in the layer just before its first target.
  for (const node of order.filter(n => !edges.some(e => e.to === n))) {
    const layer = Math.min(...edges.filter(e => e.from === node).map(e => e.to.layer)) - 1;
    if (filled[layer] < capacity && filled[node.layer] > 1) {
      filled[node.layer]--;
      filled[layer]++;
      node.layer = layer;
    }
  }
}

/**
 * Moves each place of a layer as near to the middle of its neighbours as the others and the limit let it.
 * @param {Place[]} layer
 * @param {'before' | 'after'} side
 * @param {number} limit
 */
function settle(layer, side, limit) {
  /** @type {(places: Place[], width: number, start: number) => {places: Place[], width: number, start: number}} */
  const blockOf = (places, width, start) => ({places, width, start: Math.max(-limit / 2, Math.min(start, limit / 2 - width))});
  for (const p of layer) p.preferred = p[side].length ? p[side].reduce((total, q) => total + q.across, 0) / p[side].length : p.across;
  layer.sort((a, b) => a.preferred - b.preferred);
  /** @type {ReturnType<typeof blockOf>[]} */
  const blocks = [];
  for (const p of layer) {
    let block = blockOf([p], p.width, p.preferred - p.width / 2);
    for (let left = blocks.at(-1); left && left.start + left.width > block.start; left = blocks.at(-1)) {
      blocks.pop();
      const places = left.places.concat(block.places);
      const start = (left.start * left.places.length + (block.start - left.width) * block.places.length) / places.length;
      block = blockOf(places, left.width + block.width, start);
    }
    blocks.push(block);
  }
  for (let {places, start} of blocks) {
    for (const p of places) [p.across, start] = [start + p.width / 2, start + p.width];
  }
}

/**
 * Leads each edge through the layers between its ends. The edges of a node with many share their bends, as a bus.
 * @param {Route[]} edges
 * @param {Place[][]} layers gets the bends
 */
function route(edges, layers) {
  const outputs = Map.groupBy(edges, e => e.from), inputs = Map.groupBy(edges, e => e.to);
  /** @type {Map<Route[], Place[]>} */
  const buses = new Map();
  for (const e of edges) {
    const [out, into] = [outputs.get(e.from) ?? [], inputs.get(e.to) ?? []], sharing = out.length >= into.length ? out : into;
    const bus = buses.get(sharing) ?? [];
    buses.set(sharing, bus);
    e.points = [e.from];
    for (let layer = e.from.layer + 1; layer < e.to.layer; layer++) {
      if (!bus[layer]) layers[layer].push(bus[layer] = newPlace(layer, bendWidth));
      e.points.push(bus[layer]);
    }
    e.points.push(e.to);
    e.points.slice(1).forEach((p, i) => {
      p.before.push(e.points[i]);
      e.points[i].after.push(p);
    });
  }
}

/**
 * @param {Place[]} nodes
 * @param {Route[]} edges
 * @param {number} limit
 * @returns {Part}
 */
function arrangeConnected(nodes, edges, limit) {
  rank(nodes, edges, Math.floor(limit));
  const layers = Array.from({length: Math.max(...nodes.map(n => n.layer)) + 1}, (_, i) => nodes.filter(n => n.layer === i));
  route(edges, layers);
  for (const layer of layers) {
    const bends = layer.filter(p => p.width < 1), room = limit - (layer.length - bends.length);
    bends.forEach(p => p.width = Math.min(bendWidth, room / bends.length));
    layer.forEach((p, i) => p.across = i - (layer.length - 1) / 2);
  }
  for (let sweep = 0; sweep < 4; sweep++) {
    layers.toReversed().forEach(layer => settle(layer, 'after', limit));
    layers.forEach(layer => settle(layer, 'before', limit));
  }
  const places = layers.flat(), start = Math.min(...places.map(p => p.across - p.width / 2));
  places.forEach(p => p.across -= start);
  return {places, layers: layers.length, breadth: Math.max(...places.map(p => p.across + p.width / 2))};
}

/**
 * Puts parts next to each other in one dimension, and begins a new row where that would pass the limit.
 * @param {Part[]} parts
 * @param {keyof Size} limited
 * @param {number} limit
 * @returns {Size}
 */
function pack(parts, limited, limit) {
  const free = limited === 'layers' ? 'breadth' : 'layers', size = {layers: 0, breadth: 0}, at = {layers: 0, breadth: 0};
  for (const part of parts) {
    if (at[limited] + part[limited] > limit) [at[limited], at[free]] = [0, size[free]];
    for (const p of part.places) [p.layer, p.across] = [p.layer + at.layers, p.across + at.breadth];
    at[limited] += part[limited];
    size[limited] = Math.max(size[limited], at[limited]);
    size[free] = Math.max(size[free], at[free] + part[free]);
  }
  return size;
}

/**
 * @param {number} count of nodes
 * @param {number[][]} pairs the indexes of the ends of each edge
 * @param {number} [limit] the most breadth, at least 1; what does not fit goes into more layers
 * @returns {Layout} with a place for each node, and a route for each pair
 */
export function arrange(count, pairs, limit = Infinity) {
  const places = Array.from({length: count}, () => newPlace(0, 1)), partOf = places.map((_, i) => [i]);
  const routes = pairs.map(([from, to]) => ({from: places[from], to: places[to], points: [], turned: false}));
  for (const [from, to] of pairs) {
    if (partOf[from] === partOf[to]) continue;
    const joined = partOf[from].concat(partOf[to]);
    joined.forEach(i => partOf[i] = joined);
  }
  const parts = [...new Set(partOf)].sort((a, b) => b.length - a.length)
    .map(part => arrangeConnected(part.map(i => places[i]), routes.filter((_, i) => partOf[pairs[i][0]] === part), limit));
  const size = limit < Infinity ? pack(parts, 'breadth', limit) : pack(parts, 'layers', Math.max(...parts.map(part => part.layers), 4));
  return {places, routes, ...size};
}
