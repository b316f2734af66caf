// Answers reuse.sh, on whichever Node the machine has. After any failure, npm installs as usual.
//   key NPM WORD...   prints a digest of the inputs of the installation, unless they are not all known
//   hooks             prints "none" if no installed library has an install hook
const fs = require("fs");
const path = require("path");
const [question, npm, ...words] = process.argv.slice(1);
const read = (file) => (fs.existsSync(file) ? fs.readFileSync(file, "utf8") : "");
const lock = read("npm-shrinkwrap.json") || read("package-lock.json");
const libraries = Object.entries(JSON.parse(lock).packages).filter(([place]) => place);

function isDeterminedByLock() {
  const { scripts, workspaces } = JSON.parse(read("package.json"));
  const isHook = (name) => /^((pre|post)?(install|prepare|dependencies)|prepublish)$/.test(name);
  const isPinned = ([place, { resolved = "https:", integrity, inBundle }]) =>
    place.startsWith("node_modules/") && (inBundle || (integrity && /^https?:/.test(resolved)));
  const hasHook = Object.keys(scripts || {}).some(isHook) || fs.existsSync("binding.gyp");
  return !workspaces && !hasHook && libraries.every(isPinned);
}

// The files and variables from which npm takes its settings. A file can name further ones.
function settings(npmDirectory) {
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

if (question === "hooks") {
  const hasHook = ([place, library]) => fs.existsSync(library.hasInstallScript ? place : `${place}/binding.gyp`);
  console.log(libraries.some(hasHook) ? "some" : "none");
} else if (isDeterminedByLock()) {
  const npmDirectory = path.resolve(fs.realpathSync(npm), "../..");
  const system = [process.version, process.arch, process.execPath, read("/etc/os-release")];
  const installer = [npmDirectory, read(`${npmDirectory}/package.json`), words, settings(npmDirectory)];
  const inputs = JSON.stringify([read("package.json"), lock, system, installer]);
  console.log(require("crypto").createHash("sha256").update(inputs).digest("hex"));
} else {
  process.exitCode = 1;
}
