// Who is signed in.
import {get, isPermanent, persist} from './api.js';
import {h, redraw} from './dom.js';

/** @typedef {{authentication: boolean, user: string, method: string, host: string, super: boolean, cluster_operations: string[]}} Me */

/** @type {Me | null} */
let me = null;

export function identify() {
  persist(new AbortController().signal, async signal => {
    me = await get('whoami', signal);
    redraw();
  }, error => Boolean(error) && !isPermanent(error));
}

export const signedIn = () => me?.authentication && h('a.user', {href: '#/access'}, h('span.self', 'signed in as '), h('bdi', me.user));
