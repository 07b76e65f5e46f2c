// Reads the image's settings from the last stage of a Dockerfile, so that an image which is built without an
// engine has the same settings as one from `docker build`. It refuses what it does not understand.

const NANOSECONDS: Readonly<Record<string, number>> = { s: 1e9, m: 60e9, h: 3600e9 };
const HEALTH_OPTIONS: Readonly<Record<string, string>> = {
  interval: 'Interval',
  timeout: 'Timeout',
  'start-period': 'StartPeriod',
};

/** The object `config` of an image's configuration. */
export interface ImageSettings {
  readonly Env: readonly string[];
  readonly User?: string;
  readonly WorkingDir?: string;
  readonly ExposedPorts?: object;
  readonly Volumes?: object;
  readonly Entrypoint?: readonly string[];
  readonly Healthcheck?: object;
}

/** What `docker build` gives an empty image. */
const EMPTY: ImageSettings = { Env: ['PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'] };

export function imageSettingsOf(dockerfile: string, base = EMPTY): ImageSettings {
  const lines = dockerfile
    .replaceAll(/^\s*#.*\n/gm, '')
    .replaceAll('\\\n', ' ')
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '');
  const lastStage = lines.slice(lines.findLastIndex((line) => line.startsWith('FROM ')) + 1);
  let settings = base;
  for (const line of lastStage) settings = { ...settings, ...changeOf(line, settings) };
  return settings;
}

function changeOf(line: string, { Env, ExposedPorts, Volumes }: ImageSettings): Partial<ImageSettings> {
  const [instruction, ...words] = line.split(/\s+/);
  const text = words.join(' ');
  if (instruction === 'ENTRYPOINT') return { Entrypoint: commandOf(line) };
  if (instruction === 'HEALTHCHECK') return { Healthcheck: healthCheckOf(line, words) };
  // Quotes, escapes and variables would need the rules of a shell.
  if (/["'$\\]/.test(text)) throw unsupported(line);
  if (instruction === 'USER') return { User: text };
  if (instruction === 'WORKDIR' && text.startsWith('/')) return { WorkingDir: text };
  if (instruction === 'ENV' && words.every((word) => word.includes('='))) return { Env: [...Env, ...words] };
  if (instruction === 'VOLUME')
    return { Volumes: { ...Volumes, ...Object.fromEntries(words.map((path) => [path, {}])) } };
  if (instruction !== 'EXPOSE') throw unsupported(line);
  const ports = words.map((port) => [port.includes('/') ? port : `${port}/tcp`, {}] as const);
  return { ExposedPorts: { ...ExposedPorts, ...Object.fromEntries(ports) } };
}

function commandOf(line: string): string[] {
  const [list] = /\[".*"\]$/.exec(line) ?? [];
  if (list === undefined) throw unsupported(line);
  return JSON.parse(list) as string[];
}

function healthCheckOf(line: string, words: readonly string[]): object {
  const durations = words.slice(0, words.indexOf('CMD')).map((option) => {
    const [, name = '', count, unit = ''] = /^--([a-z-]+)=(\d+)([smh])$/.exec(option) ?? [];
    const [key, factor] = [HEALTH_OPTIONS[name], NANOSECONDS[unit]];
    if (key === undefined || factor === undefined) throw unsupported(line);
    return [key, Number(count) * factor] as const;
  });
  return { Test: ['CMD', ...commandOf(line)], ...Object.fromEntries(durations) };
}

function unsupported(line: string): Error {
  return new Error(
    `the Dockerfile's last stage has "${line}". Add that form to scripts/package/image-settings.ts.`,
  );
}
