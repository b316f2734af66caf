# Fills a project's vendor/cache from Debian's packages, as `bundle cache` would from a registry.
# Each gem has the locked version, with its extension already compiled.
require "bundler"
require "fileutils"
require "rubygems/package"
require "tmpdir"

# Debian spreads the files of a gem over several directories.
def copy_files(spec)
  system("cp", "-rL", "#{spec.full_gem_path}/.", ".") if Dir.exist?(spec.full_gem_path)
  library = spec.raw_require_paths.first
  FileUtils.mkdir_p(library)
  system("cp", "-rL", "#{spec.extension_dir}/.", library) if Dir.exist?(spec.extension_dir)
  LISTS.find { |paths| paths.include?(spec.loaded_from) }.each do |path|
    relative = path[%r{/vendor_ruby/(?:[\d.]+/)?(?!gems/)(.+)}, 1]
    system("install", "-D", path, "#{library}/#{relative}") if relative && File.file?(path)
  end
end

LISTS = Dir["/var/lib/dpkg/info/*.list"].map { |list| File.readlines(list, chomp: true) }
cache = File.expand_path("vendor/cache")
FileUtils.mkdir_p(cache)
Gem::DefaultUserInteraction.ui = Gem::SilentUI.new
Bundler::LockfileParser.new(File.read("Gemfile.lock")).specs.each do |locked|
  spec = Gem::Specification.find_by_name(locked.name, locked.version).dup
  Dir.mktmpdir do |directory|
    Dir.chdir(directory) do
      copy_files(spec)
      spec.extensions = spec.extra_rdoc_files = spec.test_files = []
      spec.executables = spec.executables.select { |name| File.exist?("#{spec.bindir}/#{name}") }
      spec.files = Dir["**/*"].select { |path| File.file?(path) }
      spec.signing_key = nil
      spec.cert_chain = []
      Gem::Package.build(spec, true, false, "#{cache}/#{spec.file_name}")
    end
  end
end
