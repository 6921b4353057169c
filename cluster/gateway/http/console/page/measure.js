// Fits text into a width, which SVG does not do by itself. A font is a weight and a size; the family is the page's.

const ruler = /** @type {CanvasRenderingContext2D} */ (document.createElement('canvas').getContext('2d'));
const family = getComputedStyle(document.body).fontFamily;
let current = '';

/** @type {(text: string, font: string) => number} */
export function widthOf(text, font) {
  if (font !== current) ruler.font = `${font} ${family}`; // parsing it costs more than measuring
  current = font;
  return ruler.measureText(text).width;
}

/**
 * How many of the first characters fit; at least one.
 * @type {(characters: string[], font: string, width: number) => number}
 */
function fitting(characters, font, width) {
  let [fits, tooMany] = [1, Math.min(characters.length, 100) + 1];
  while (tooMany - fits > 1) {
    const middle = (fits + tooMany) >> 1;
    if (widthOf(characters.slice(0, middle).join(''), font) <= width) fits = middle;
    else tooMany = middle;
  }
  return fits;
}

/** @type {(text: string, font: string, width: number) => string} */
export function shorten(text, font, width) {
  if (widthOf(text, font) <= width) return text;
  const characters = [...text];
  return `${characters.slice(0, fitting(characters, font, width - widthOf('…', font))).join('')}…`;
}

/**
 * Breaks a name into lines, after punctuation where it can. If they do not suffice, the last has the end, which tells similar names apart.
 * @type {(text: string, font: string, width: number, lines: number) => string[]}
 */
export function wrap(text, font, width, lines) {
  if (widthOf(text, font) <= width) return [text];
  const characters = [...text];
  if (lines === 1) return [`…${characters.slice(-fitting(characters.toReversed(), font, width - widthOf('…', font))).join('')}`];
  const most = fitting(characters, font, width), afterWord = characters.slice(0, most).findLastIndex(c => /[-_./: ]/.test(c)) + 1;
  const restFits = widthOf(characters.slice(afterWord).join(''), font) <= width;
  const at = restFits || afterWord > most / 3 ? afterWord : most;
  return [characters.slice(0, at).join(''), ...wrap(characters.slice(at).join(''), font, width, lines - 1)];
}
