// The client ids of the members of groups. The live feed has groups and clients, but not which belong together.
import {get, isPermanent, path, sleep} from './api.js';
import {redraw} from './dom.js';

/** @import {State} from './live.js' */

const retryMs = 5000;

/**
 * groupClients describes one group at a time, and again only when its members or the readers of its topics have changed. So a steady
 * cluster gets no requests. A group that has become empty keeps its last ids, because the feed lists a client for another minute.
 * @param {AbortSignal} signal
 */
export function groupClients(signal) {
  /** @type {Map<string, {version: string, ids: string[]}>} */
  const known = new Map();
  let busy = false;
  /** @type {(name: string, version: string) => Promise<void>} */
  const describe = async (name, version) => {
    busy = true;
    try {
      /** @type {{assignments: {client: string}[]}} */
      const group = await get(path`groups/${name}`, signal);
      known.set(name, {version, ids: [...new Set(group.assignments.map(member => member.client || '(no id)'))].sort()});
    } catch (e) {
      if (isPermanent(e)) known.set(name, {version, ids: []}); // such as without an ACL: its clients are drawn by themselves
      else await sleep(retryMs);
    }
    busy = false;
    redraw();
  };
  return {
    /** @type {(group: string) => string[]} */
    of: group => known.get(group)?.ids ?? [],

    /**
     * Describes the first of these groups that is due. Its response causes a redraw, and so the next call.
     * @type {(state: State, groups: string[]) => void}
     */
    refresh(state, groups) {
      if (busy) return;
      for (const name of known.keys()) if (!state.groups[name]) known.delete(name);
      const clients = Object.entries(state.clients);
      for (const name of groups) {
        const {members, state: phase, topics} = state.groups[name];
        if (!members) continue;
        const readers = clients.filter(([, c]) => Object.keys(c.reads).some(topic => topics[topic])).map(([id]) => id).sort();
        const version = JSON.stringify([members, phase, readers]);
        if (readers.length > 0 && known.get(name)?.version !== version) return void describe(name, version);
      }
    },
  };
}
