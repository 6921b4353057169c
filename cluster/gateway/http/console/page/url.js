// The page's address: #/section/name/tab?parameters. It is all in the fragment, so a proxy may put the console below a path.

/** The address without its parameters. */
export const route = () => location.hash.split('?')[0];

/** @returns {string[] | null} the decoded segments of the address, or null if it is malformed */
export function segments() {
  try {
    return route().replace(/^#\/?/, '').split('/').map(decodeURIComponent);
  } catch {
    return null;
  }
}

export const params = () => new URLSearchParams(location.hash.slice(route().length));

/**
 * Changes some parameters of the address, and keeps the page as it is. Empty values, null and false remove a parameter.
 * @param {Record<string, string | number | boolean | null | undefined>} values
 * @param {{push?: boolean}} [options] with push, Back returns to the address before, whose page is then made again
 */
export function setParams(values, {push = false} = {}) {
  const all = params();
  for (const [name, value] of Object.entries(values)) {
    if (value == null || value === '' || value === false) all.delete(name);
    else all.set(name, String(value));
  }
  const hash = `${route() || '#/'}${all.size ? `?${all}` : ''}`;
  if (hash !== location.hash) history[push ? 'pushState' : 'replaceState'](null, '', hash);
}
