// Charts with too many points for DOM elements are drawn on a canvas: lines, heat maps and cells.
import {h} from './dom.js';
import {brief, clock, span} from './format.js';

// canvas calls paint with a pen that counts in CSS pixels, the width, and the page's colours by name. paint is called after heightOf.
function canvas(label, heightOf, paint, props) {
  const draw = element => {
    const width = element.clientWidth, height = heightOf(width), style = getComputedStyle(element), pen = element.getContext('2d');
    element.style.height = `${height}px`;
    [element.width, element.height] = [width * devicePixelRatio, height * devicePixelRatio];
    pen.scale(devicePixelRatio, devicePixelRatio);
    pen.font = `11px ${style.fontFamily}`;
    pen.textBaseline = 'middle';
    const colours = new Map(), colour = name => colours.get(name) ?? colours.set(name, style.getPropertyValue(`--${name}`)).get(name);
    paint(pen, width, colour);
  };
  return h('div.chart', h('canvas', {role: 'img', 'aria-label': label, draw, ...props}));
}

function write(pen, text, x, y, align) {
  pen.textAlign = align;
  pen.fillText(text, x, y);
}

// roundUp is the next of 1, 2, 4, 10, 20 …, whose half is round too.
function roundUp(n) {
  const power = 10 ** Math.floor(Math.log10(n));
  return [1, 2, 4, 6, 10].find(step => step * power >= n) * power;
}

// line draws points [ms, value] over the last one to five minutes.
export function line(label, points, format = brief) {
  const height = 170, top = 10, bottom = height - 24, left = 46;
  return canvas(`${label}, now ${format(points.at(-1)?.[1] ?? 0)}`, () => height, (pen, width, colour) => {
    const end = points.at(-1)?.[0] ?? Date.now(), over = Math.min(Math.ceil((end - (points[0]?.[0] ?? end) + 1) / 60000), 5) * 60000;
    const shown = points.filter(p => p[0] >= end - over), most = roundUp(Math.max(...shown.map(p => p[1]), 2));
    const x = ms => width - 4 - (end - ms) / over * (width - 4 - left), y = value => bottom - value / most * (bottom - top);
    for (const value of [0, most / 2, most]) {
      pen.fillStyle = colour('line');
      pen.fillRect(left, Math.round(y(value)), width - left, 1);
      pen.fillStyle = colour('faint');
      write(pen, format(value), left - 8, y(value), 'right');
    }
    write(pen, `${span(over)} ago`, left, height - 8, 'left');
    write(pen, clock(end), width, height - 8, 'right');
    if (!shown.length) return;
    Object.assign(pen, {strokeStyle: colour('accent'), fillStyle: colour('accent'), lineWidth: 2, lineJoin: 'round'});
    shown.forEach(([ms, value]) => pen.lineTo(x(ms), y(value)));
    pen.stroke();
    pen.lineTo(x(end), bottom);
    pen.lineTo(x(shown[0][0]), bottom);
    pen.globalAlpha = 0.12;
    pen.fill();
    pen.globalAlpha = 1;
    pen.beginPath();
    pen.arc(x(end), y(shown.at(-1)[1]), 3, 0, 2 * Math.PI);
    pen.fill();
  });
}

const mostRows = 300;

// heat draws rows {name, values} over time, the newest on the right; a value below 0 is not known.
// Where rows are thinner than a pixel, one shows the worst of its neighbours.
export function heat(label, rows, columns, overMs) {
  const each = Math.ceil(rows.length / mostRows), lines = Math.ceil(rows.length / each);
  const pitch = Math.max(1, Math.min(22, Math.floor(mostRows / lines))), height = lines * pitch + 24;
  const most = rows.reduce((m, row) => Math.max(m, ...row.values), 1);
  return canvas(`${label}, at most ${brief(most)}`, () => height, (pen, width, colour) => {
    const letters = width < 500 ? 14 : 28, tail = name => name.length > letters ? `…${name.slice(1 - letters)}` : name;
    const nameOf = i => tail(rows[i * each].name);
    const labelled = Array.from({length: lines}, (_, i) => i).filter(i => i % Math.ceil(14 / pitch) === 0);
    const left = Math.ceil(Math.max(...labelled.map(i => pen.measureText(nameOf(i)).width))) + 10, step = (width - left) / columns;
    for (let i = 0; i < lines; i++) {
      const band = rows.slice(i * each, (i + 1) * each);
      for (let back = 1; back <= columns; back++) {
        const value = Math.max(...band.map(row => row.values.at(-back) ?? -1)), x = Math.round(width - back * step);
        pen.fillStyle = colour(value > 0 ? 'heat' : value < 0 ? 'sunken' : 'calm');
        pen.globalAlpha = value > 0 ? 0.15 + 0.85 * Math.log1p(value) / Math.log1p(Math.max(most, 100)) : 1;
        pen.fillRect(x, i * pitch, Math.round(width - (back - 1) * step) - x - (step > 6), pitch - (pitch > 6));
      }
    }
    Object.assign(pen, {globalAlpha: 1, fillStyle: colour('faint')});
    labelled.forEach(i => write(pen, nameOf(i), left - 8, Math.max(i * pitch + pitch / 2, 6), 'right'));
    write(pen, `${span(overMs)} ago`, left, height - 8, 'left');
    write(pen, 'now', width, height - 8, 'right');
  });
}

// cells draws a square for each {colour, title}.
export function cells(label, list) {
  const pitch = list.length > 2000 ? 7 : list.length > 300 ? 12 : 20, across = width => Math.max(1, Math.floor(width / pitch));
  const onmousemove = ({target, offsetX, offsetY}) => {
    target.title = list[Math.floor(offsetY / pitch) * across(target.clientWidth) + Math.floor(offsetX / pitch)]?.title ?? '';
  };
  return canvas(label, width => Math.ceil(list.length / across(width)) * pitch, (pen, width, colour) => list.forEach((cell, i) => {
    const side = pitch - Math.ceil(pitch / 8);
    pen.fillStyle = colour(cell.colour);
    pen.beginPath();
    pen.roundRect(i % across(width) * pitch, Math.floor(i / across(width)) * pitch, side, side, pitch / 6);
    pen.fill();
  }), {onmousemove});
}

export const legend = (...keys) => h('ul.legend', keys.map(([colour, text]) => h('li', {style: {'--key': `var(--${colour})`}}, text)));
