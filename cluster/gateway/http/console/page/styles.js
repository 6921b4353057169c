// Loads style sheets on demand.

/** @type {Map<string, Promise<unknown>>} */
const requested = new Map();

/**
 * Adds a style sheet of the console to the document, once, and waits for it.
 * @param {string} file
 */
export async function loadStyle(file) {
  if (!requested.has(file)) {
    requested.set(file, new Promise((onload, reject) => {
      const onerror = () => reject(new Error(`${file} could not be loaded`));
      document.head.append(Object.assign(document.createElement('link'), {rel: 'stylesheet', href: `console/${file}`, onload, onerror}));
    }));
  }
  await requested.get(file);
}
