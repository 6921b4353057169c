// Takes valid, compact JSON apart without parsing its numbers, which would round them.

/**
 * Splits a JSON array into the texts of its elements.
 * @param {string} array
 */
export function elementsOf(array) {
  const elements = [];
  let depth = 0, start = 1, inString = false;
  for (let i = 1; i < array.length - 1; i++) {
    const c = array[i];
    if (c === '\\') i++;
    else if (c === '"') inString = !inString;
    else if (inString) continue;
    else if (c === '[' || c === '{') depth++;
    else if (c === ']' || c === '}') depth--;
    else if (c === ',' && depth === 0) {
      elements.push(array.slice(start, i));
      start = i + 1;
    }
  }
  return array.length > 2 ? [...elements, array.slice(start, -1)] : [];
}

/**
 * Splits a JSON object, whose names have no colon, into the texts of its values.
 * @param {string} object
 * @returns {Record<string, string>}
 */
export const membersOf = object => Object.fromEntries(elementsOf(object).map(member => {
  const colon = member.indexOf(':');
  return [JSON.parse(member.slice(0, colon)), member.slice(colon + 1)];
}));
