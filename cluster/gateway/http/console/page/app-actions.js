// What a user can do to an application: pause and resume it, skip a record, and remove a failed job.
import {path, send} from './api.js';
import {ask, confirmAction} from './dialog.js';
import {h} from './dom.js';
import {button, problem} from './parts.js';

/** @import {RecordPlace, WatchedApp} from './app-types.js' */

const effects = {
  Pause: 'Its tasks take no more records until they are resumed. Its state stores can still be read.',
  Resume: 'Its tasks continue from their committed offsets.',
};

/**
 * @param {string} name
 * @param {WatchedApp} app
 */
export function appActions(name, app) {
  if (!app.data) return null;
  if (app.data.job?.state === 'failed') return button('Forget', () => forget(name));
  const action = app.data.state === 'paused' ? 'Resume' : 'Pause';
  return button(action, () => ask({
    title: `${action} ${name}`, action, body: h('p', effects[action]),
    run: () => send('POST', path`apps/${name}/${action.toLowerCase()}`).then(app.refresh),
  }));
}

/** @param {string} name */
function forget(name) {
  confirmAction('Forget the job', `${name} and its error leave the list until it runs again. Its offsets and topics stay.`, async () => {
    await send('POST', path`apps/${name}/forget`);
    location.hash = '#/apps';
  });
}

/** @param {RecordPlace} at */
export const placeOf = at => `${at.topic}/${at.partition}@${at.offset}`;

/** @typedef {{from: number, to: number, damage?: string, dead_letter_topic: string, running: boolean, done: boolean}} Skip */

/** @param {Skip} skip */
function consequence(skip) {
  if (skip.done) return 'The skip is stored. Start the application again, and it continues after the record.';
  if (skip.damage) return `Offsets ${skip.from} to ${skip.to - 1} cannot be read, and would be lost: ${skip.damage}`;
  return `The record goes to ${skip.dead_letter_topic || 'the dead-letter topic'} unprocessed, and the application continues after it.`;
}

/**
 * The dialog shows a dry run first, because a damaged range is skipped as a whole.
 * @param {string} name
 * @param {RecordPlace} at
 * @param {WatchedApp} app
 */
async function askToSkip(name, {topic, partition, offset}, app) {
  /** @type {(execute: boolean) => Promise<Skip>} */
  const request = execute => send('POST', path`apps/${name}/skip`, {topic, partition, offset, execute});
  const title = `Skip ${placeOf({topic, partition, offset})}`;
  try {
    let skip = await request(false);
    ask({
      title, danger: () => !skip.done, action: () => skip.done ? 'Close' : 'Skip the record',
      body: () => h('p', {role: 'status'}, consequence(skip)),
      async run() {
        if (skip.done) return true;
        skip = await request(true);
        await app.refresh();
        return skip.running;
      },
    });
  } catch (error) {
    ask({title, action: 'Close', body: problem(error), run: () => true});
  }
}

/** @type {(name: string, at: RecordPlace, app: WatchedApp) => import('./dom.js').Child} */
export const skipButton = (name, at, app) => button(`Skip ${placeOf(at)}`, () => askToSkip(name, at, app), {class: 'skip-record'});
