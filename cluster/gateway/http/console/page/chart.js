// Charts. Lines and bars are drawn by uPlot, which is loaded with the first of them; heat maps and cells are rectangles on a canvas.
import {h, redraw} from './dom.js';
import {brief, span} from './format.js';
import {loading, notLoaded} from './parts.js';
import {loadStyle} from './styles.js';

/**
 * @typedef {object} Chart
 * @property {(number | string)[]} x ascending Unix milliseconds, or the names of categories
 * @property {{name: string, values: (number | null)[]}[]} series null is a gap
 * @property {boolean} [time] false if x has plain numbers
 * @property {boolean} [bars]
 * @property {boolean} [spanGaps] lines continue over null
 * @property {(n: number) => string} [format]
 * @property {number} [ceiling] the vertical axis reaches at least this, so that noise stays flat
 */

/** @type {{request?: Promise<unknown>, module?: typeof import('./plot.js'), error?: unknown}} */
const plotting = {};

/**
 * Draws lines or bars. The pointer and the arrow keys read their values.
 * @param {string} label
 * @param {Chart} data
 */
export function chart(label, data) {
  plotting.request ??= Promise.all([import('./plot.js'), loadStyle('lib/uplot.css')])
    .then(([module]) => plotting.module = module, error => plotting.error = error).then(redraw);
  const plot = plotting.module;
  if (!plot) return plotting.error ? notLoaded('The chart', plotting.error) : loading();
  return h('div.plot', {
    role: 'group', 'aria-label': label, tabindex: 0, class: data.series.length === 1 && 'single',
    draw: (/** @type {HTMLElement} */ element) => plot.draw(element, data), unmount: plot.remove, onkeydown: plot.moveCursor,
  });
}

/**
 * canvas calls paint with a pen that counts in CSS pixels, the width, and the page's colours by name. paint is called after heightOf.
 * @param {string} label
 * @param {(width: number) => number} heightOf
 * @param {(pen: CanvasRenderingContext2D, width: number, colour: (name: string) => string) => void} paint
 * @param {import('./dom.js').Props} [props]
 */
function canvas(label, heightOf, paint, props) {
  /** @param {HTMLCanvasElement} element */
  const draw = element => {
    const width = element.clientWidth, height = heightOf(width), style = getComputedStyle(element), pen = element.getContext('2d');
    if (!pen) return;
    element.style.height = `${height}px`;
    [element.width, element.height] = [width * devicePixelRatio, height * devicePixelRatio];
    pen.scale(devicePixelRatio, devicePixelRatio);
    pen.font = `11px ${style.fontFamily}`;
    pen.textBaseline = 'middle';
    const colours = new Map();
    paint(pen, width, name => colours.get(name) ?? colours.set(name, style.getPropertyValue(`--${name}`)).get(name));
  };
  return h('div.chart', h('canvas', {role: 'img', 'aria-label': label, draw, ...props}));
}

/** @type {(pen: CanvasRenderingContext2D, text: string, x: number, y: number, align: CanvasTextAlign) => void} */
function write(pen, text, x, y, align) {
  pen.textAlign = align;
  pen.fillText(text, x, y);
}

const mostRows = 300;

/**
 * heat draws rows {name, values} over time, the newest on the right; a value below 0 is not known.
 * Where rows are thinner than a pixel, one shows the worst of its neighbours.
 * @param {string} label
 * @param {{name: string, values: number[]}[]} rows
 * @param {number} columns
 * @param {number} overMs
 */
export function heat(label, rows, columns, overMs) {
  const each = Math.ceil(rows.length / mostRows), lines = Math.ceil(rows.length / each);
  const pitch = Math.max(1, Math.min(22, Math.floor(mostRows / lines))), height = lines * pitch + 24;
  const most = rows.reduce((m, row) => Math.max(m, ...row.values), 1);
  return canvas(`${label}, at most ${brief(most)}`, () => height, (pen, width, colour) => {
    const letters = width < 500 ? 14 : 28;
    /** @param {string} name */
    const tail = name => name.length > letters ? `…${name.slice(1 - letters)}` : name;
    /** @param {number} i */
    const nameOf = i => tail(rows[i * each].name);
    const labelled = Array.from({length: lines}, (_, i) => i).filter(i => i % Math.ceil(14 / pitch) === 0);
    const left = Math.ceil(Math.max(...labelled.map(i => pen.measureText(nameOf(i)).width))) + 10, step = (width - left) / columns;
    for (let i = 0; i < lines; i++) {
      const band = rows.slice(i * each, (i + 1) * each);
      for (let back = 1; back <= columns; back++) {
        const value = Math.max(...band.map(row => row.values.at(-back) ?? -1)), x = Math.round(width - back * step);
        pen.fillStyle = colour(value > 0 ? 'heat' : value < 0 ? 'sunken' : 'calm');
        pen.globalAlpha = value > 0 ? 0.15 + 0.85 * Math.log1p(value) / Math.log1p(Math.max(most, 100)) : 1;
        pen.fillRect(x, i * pitch, Math.round(width - (back - 1) * step) - x - Number(step > 6), pitch - Number(pitch > 6));
      }
    }
    Object.assign(pen, {globalAlpha: 1, fillStyle: colour('faint')});
    labelled.forEach(i => write(pen, nameOf(i), left - 8, Math.max(i * pitch + pitch / 2, 6), 'right'));
    write(pen, `${span(overMs)} ago`, left, height - 8, 'left');
    write(pen, 'now', width, height - 8, 'right');
  });
}

/**
 * cells draws a square for each {colour, title}.
 * @param {string} label
 * @param {{colour: string, title: string}[]} list
 */
export function cells(label, list) {
  const pitch = list.length > 2000 ? 7 : list.length > 300 ? 12 : 20;
  /** @param {number} width */
  const across = width => Math.max(1, Math.floor(width / pitch));
  /** @param {MouseEvent & {target: HTMLElement}} event */
  const onmousemove = ({target, offsetX, offsetY}) => {
    target.title = list[Math.floor(offsetY / pitch) * across(target.clientWidth) + Math.floor(offsetX / pitch)]?.title ?? '';
  };
  return canvas(label, width => Math.ceil(list.length / across(width)) * pitch, (pen, width, colour) => list.forEach((cell, i) => {
    const side = pitch - Math.ceil(pitch / 8);
    pen.fillStyle = colour(cell.colour);
    pen.fillRect(i % across(width) * pitch, Math.floor(i / across(width)) * pitch, side, side);
  }), {onmousemove});
}

/** @param {...string[]} keys pairs of colour and text */
export const legend = (...keys) => h('ul.legend', keys.map(([colour, text]) => h('li', {style: {'--key': `var(--${colour})`}}, text)));
