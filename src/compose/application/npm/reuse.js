// Answers reuse.sh, on whichever Node the machine has. After any failure, npm installs as usual.
//   key NPM WORD...     prints a digest of the inputs of the installation, unless they are not all known
//   hooks NPM WORD...   prints "none" if no installed library has an install hook, and fails if a library is missing
const fs = require("fs");
const path = require("path");
const [question, npm, ...words] = process.argv.slice(1);
const read = (file) => (fs.existsSync(file) ? fs.readFileSync(file, "utf8") : "");
const lock = read("npm-shrinkwrap.json") || read("package-lock.json");
const { packages } = JSON.parse(lock);
const libraries = Object.entries(packages).filter(([place]) => place);
const npmDirectory = path.resolve(fs.realpathSync(npm), "../..");

function isDeterminedByLock() {
  const { scripts, workspaces } = JSON.parse(read("package.json"));
  const isHook = (name) => /^((pre|post)?(install|prepare|dependencies)|prepublish)$/.test(name);
  const isPinned = ([place, { resolved = "https:", integrity, inBundle }]) =>
    place.startsWith("node_modules/") && (inBundle || (integrity && /^https?:/.test(resolved)));
  const hasHook = Object.keys(scripts || {}).some(isHook) || fs.existsSync("binding.gyp");
  return !workspaces && !hasHook && libraries.every(isPinned);
}

// The files and variables from which npm takes its settings. A file can name further ones.
function settings() {
  const { env } = process;
  const names = new Set(Object.keys(env).filter((name) => /^(npm_config_|NODE_ENV$|PREFIX$)/i.test(name)));
  const files = new Set([".npmrc", `${env.HOME}/.npmrc`, "/etc/npmrc", `${npmDirectory}/npmrc`]);
  const follow = (name, value) => {
    const target = value.replace(/^~/, env.HOME).replace(/\$\{(\w+)\??\}/g, (_, variable) => env[variable]);
    if (/^(user|global)config$/i.test(name)) files.add(target);
    if (/^prefix$/i.test(name)) files.add(`${target}/etc/npmrc`);
  };
  follow("prefix", path.resolve(process.execPath, "../.."));
  for (const name of names) follow(name.replace(/^npm_config_/i, ""), env[name]);
  const texts = [];
  for (const file of files) {
    const text = read(file);
    texts.push(text);
    for (const [, name, value] of text.matchAll(/^\s*(\w+)\s*=\s*"?([^"\r\n]*)/gm)) follow(name, value.trim());
    for (const [, name] of text.matchAll(/\$\{(\w+)/g)) names.add(name);
  }
  return [texts, [...names].sort().map((name) => [name, env[name]])];
}

// npm succeeds without an optional library whose download fails, such as the binary of a bundler.
function lacksOptionalLibrary() {
  const options = JSON.stringify([words, settings()]);
  if (/omit\W+optional/i.test(options) && !/include\W+optional/i.test(options)) return false;
  const system = { os: process.platform, cpu: process.arch, libc: fs.existsSync("/etc/alpine-release") ? "musl" : "glibc" };
  const allows = (list, value) => list.includes(value) || list.every((one) => one.startsWith("!") && one !== `!${value}`);
  const fits = (library) => Object.entries(system).every(([field, value]) => allows([].concat(library[field] || []), value));
  const isMissing = (from, name) => {
    const place = path.join(from, "node_modules", name);
    if (packages[place]) return fits(packages[place]) && !fs.existsSync(place);
    return from !== "." && isMissing(path.dirname(from), name);
  };
  return Object.entries(packages).some(([place, { optionalDependencies = {} }]) =>
    fs.existsSync(place || ".") && Object.keys(optionalDependencies).some((name) => isMissing(place || ".", name)));
}

if (question === "hooks") {
  const hasHook = ([place, library]) => fs.existsSync(library.hasInstallScript ? place : `${place}/binding.gyp`);
  console.log(libraries.some(hasHook) ? "some" : "none");
  if (lacksOptionalLibrary()) process.exitCode = 1;
} else if (isDeterminedByLock()) {
  const system = [process.version, process.arch, process.execPath, read("/etc/os-release")];
  const installer = [npmDirectory, read(`${npmDirectory}/package.json`), words, settings()];
  const inputs = JSON.stringify([read("package.json"), lock, system, installer]);
  console.log(require("crypto").createHash("sha256").update(inputs).digest("hex"));
} else {
  process.exitCode = 1;
}
