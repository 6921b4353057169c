// The node rejects a change that would lock its caller out, until the request is forced.
import {ApiError, send} from './api.js';
import {h} from './dom.js';
import {confirm} from './dialog.js';

/**
 * Sends a change of users or ACLs from a dialog. If it would lock the user out, a second dialog warns and asks again.
 * @param {string} method
 * @param {string} route
 * @param {unknown} body
 * @param {() => unknown} done
 */
export async function changeAccess(method, route, body, done) {
  try {
    await send(method, route, body);
    await done();
  } catch (error) {
    if (!(error instanceof ApiError) || error.body.code !== 'CONDITION_FAILED') throw error;
    const warning = [h('strong', 'Warning: '), error.message, '. Only another administrator could undo it.'];
    confirm('Lock myself out', 'lock out', warning, () => send(method, `${route}?force`, body).then(done));
  }
}
