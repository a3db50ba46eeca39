// The scene and its recording. The scene's text is the URL's fragment, and what the server gets.

const LESSONS = /* lessons */ [];
/** The maximum duration of a scene. Times are in milliseconds, except in recordings, which use microseconds. */
const LENGTH = 60000;
const ACTIONS_MAX = 200;

let scene = parse('');
/** One recording for each protocol, the time at which they end, and the time that is shown. */
let films = [], end = 0, now = 0;
/** The selected node. */
let chosen = 1;

/** Parses a scene that the server has accepted. */
function parse(text) {
  const parsed = { show: 'raft', nodes: 5, seed: '1', at: 0, actions: [] };
  for (const part of text.split(';')) {
    const [name, value] = part.split('=');
    if (name.includes(':')) parsed.actions.push([parseInt(name), name.split(':')[1], value]);
    else if (name === 'show' || name === 'seed') parsed[name] = value;
    else if (name === 'nodes' || name === 'at') parsed[name] = Number(value);
  }
  parsed.actions.sort(([a], [b]) => a - b);
  return parsed;
}

/** The scene's text, with one more setting. */
function format(setting) {
  const { show, nodes, seed, actions } = scene;
  const timed = actions.map(([at, name, value]) => `${at}:${name}=${value}`);
  return [`show=${show}`, `nodes=${nodes}`, `seed=${seed}`, setting, ...timed].join(';');
}

/** Simulates a scene. The standalone page defines `filmHere` instead of having a server. */
async function film(text) {
  if ('filmHere' in window) return JSON.parse(await filmHere(text));
  const response = await fetch('film', { method: 'POST', body: text }).catch(() => {
    throw new Error('the server does not respond. Start "quorate play" again and reload this page');
  });
  const body = await response.text();
  if (!response.ok) throw new Error(body);
  return JSON.parse(body);
}

/** The time beyond which the scene cannot be played. A recording with too many messages ends early. */
const limit = () => Math.min(LENGTH, ...films.filter(film => film.limit).map(film => after(film.limit)));
const all = () => Array.from({ length: scene.nodes }, (_, nth) => nth + 1);
const pair = (a, b) => `${Math.min(a, b)}-${Math.max(a, b)}`;
/** The requests of the scene's protocols. The first letter of each is its shortcut. */
const calls = () => [...new Set(films.flatMap(film => film.calls))];
/** A key belongs to the first call that begins with it. */
const callOfKey = key => calls().find(([first]) => first === key);
/** The time just after a recorded time. */
const after = at => (at + .5) / 1000;
/** Of a list of [time, value], the entry that holds at this time. */
const current = (items, at = now) => items.findLast(([from]) => from <= at * 1000);
const lookOf = (track, at = now) => current(track.looks, at)?.[1] ?? { role: 'down', caption: '', cells: [] };
/** Like `lookOf`, but a frozen node has the state in which it froze. */
const stateOf = ({ looks }, at = now) => looks.findLast(([from, { role }]) => from <= at * 1000 && role !== 'frozen')?.[1] ?? {};

/** The links that are cut now, such as "1-3". */
function cuts() {
  const cut = new Set();
  for (const [at, name, value] of scene.actions) {
    if (at > now || !['cut', 'heal'].includes(name)) continue;
    const [one, other] = value.split('-').map(group => group.split('.').map(Number));
    for (const a of one) for (const b of other) if (a !== b) cut[name === 'cut' ? 'add' : 'delete'](pair(a, b));
  }
  return cut;
}

/** Whether the actions so far have crashed or frozen a node. The recording may not have the latest ones yet. */
function isStopped(id) {
  const isAboutPower = ([at, name, value]) => at <= Math.ceil(now) && ['crash', 'freeze', 'restart'].includes(name) && Number(value) === id;
  const [, name] = scene.actions.findLast(isAboutPower) ?? [];
  return name === 'crash' || name === 'freeze';
}

/** The connected components of the network. */
function sides(cut) {
  const left = new Set(all()), found = [];
  for (const first of left) {
    const side = [first];
    left.delete(first);
    for (const a of side) for (const b of left) if (!cut.has(pair(a, b))) { side.push(b); left.delete(b); }
    found.push(side.sort((a, b) => a - b));
  }
  return found;
}
