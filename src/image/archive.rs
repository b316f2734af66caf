//! Reads an image from an OCI directory or an archive, and writes the archive that a machine loads.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Seek as _, SeekFrom, Write};
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::types::{Digest, tar_file};

const MAX_JSON_BYTES: u64 = 4 << 20;
const MAX_MEMBERS: usize = 10_000;
const MAX_VOLUMES: usize = 64;
const MAX_INDEX_DEPTH: usize = 4;
/// The first bytes of each format, and its name.
const COMPRESSIONS: [(&[u8], &str); 4] = [
    (b"\x1f\x8b", "gzip"),
    (b"\x28\xb5\x2f\xfd", "zstd"),
    (b"BZh", "bzip2"),
    (b"\xfd7zX", "xz"),
];
const MEDIA_TYPE_PREFIX: &str = "application/vnd.oci.image.";

enum Member {
    Range(u64, u64),
    /// Docker stores a repeated layer as a link.
    Link(String),
}

pub(crate) struct ImageFiles {
    path: PathBuf,
    /// `None` for a directory.
    members: Option<BTreeMap<String, Member>>,
    config: Vec<u8>,
    layers: Vec<String>,
    /// The digests of the uncompressed layers.
    pub(super) layer_ids: Vec<String>,
    pub(super) platform: String,
    /// The directories of its `VOLUME` instructions.
    pub volumes: Vec<String>,
    /// Whether its `USER` is another than root.
    pub has_user: bool,
    /// Deletes a temporary archive.
    pub(super) temporary: Option<tempfile::TempDir>,
}

fn invalid(cause: &str) -> io::Error {
    io::Error::other(cause.to_owned())
}

fn texts(list: Option<&Value>, text: impl Fn(&Value) -> Option<String>) -> io::Result<Vec<String>> {
    list.and_then(Value::as_array)
        .and_then(|items| items.iter().map(text).collect())
        .ok_or_else(|| invalid("the list of layers is invalid"))
}

fn blob(descriptor: &Value) -> Option<String> {
    let digest: Digest = descriptor
        .get("digest")?
        .as_str()?
        .strip_prefix("sha256:")?
        .parse()
        .ok()?;
    Some(format!("blobs/sha256/{digest}"))
}

impl ImageFiles {
    pub fn open(path: &Path) -> io::Result<Self> {
        let members = path.is_file().then(|| members(path)).transpose()?;
        let mut files = Self {
            path: path.to_owned(),
            members,
            config: Vec::new(),
            layers: Vec::new(),
            layer_ids: Vec::new(),
            platform: String::new(),
            volumes: Vec::new(),
            has_user: false,
            temporary: None,
        };
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let config;
        if files
            .members
            .as_ref()
            .is_some_and(|members| members.contains_key("manifest.json"))
        {
            let [manifest]: [Value; 1] = files
                .json::<Vec<Value>>("manifest.json")?
                .try_into()
                .map_err(|_| invalid("the archive must have exactly one image"))?;
            (config, files.layers) = (
                manifest.get("Config").and_then(text),
                texts(manifest.get("Layers"), text)?,
            );
        } else {
            let manifest = files.oci_manifest()?;
            (config, files.layers) = (
                manifest.get("config").and_then(blob),
                texts(manifest.get("layers"), blob)?,
            );
        }
        files.config =
            files.bytes(&config.ok_or_else(|| invalid("the manifest names no configuration"))?)?;
        let config: Value = serde_json::from_slice(&files.config)?;
        files.layer_ids = texts(config.pointer("/rootfs/diff_ids"), text)?;
        files.platform = ["os", "architecture"]
            .map(|key| config.get(key).and_then(Value::as_str).unwrap_or("unknown"))
            .join("/");
        let user = config.pointer("/config/User").and_then(Value::as_str);
        let user = user.and_then(|user| user.split(':').next());
        files.has_user = !matches!(user, None | Some("" | "0" | "root"));
        let volumes = config.pointer("/config/Volumes").and_then(Value::as_object);
        files.volumes = volumes
            .into_iter()
            .flatten()
            .take(MAX_VOLUMES)
            .map(|(path, _)| path.clone())
            .collect();
        if files.layer_ids.len() == files.layers.len() {
            Ok(files)
        } else {
            Err(invalid(
                "the manifest and the configuration list different layers",
            ))
        }
    }

    fn oci_manifest(&self) -> io::Result<Value> {
        let mut document: Value = self.json("index.json")?;
        for _ in 0..MAX_INDEX_DEPTH {
            let Some(entries) = document.get("manifests").and_then(Value::as_array) else {
                break;
            };
            // Attestations have this platform.
            let images = entries.iter().filter(|entry| {
                entry
                    .pointer("/platform/os")
                    .is_none_or(|os| os != "unknown")
            });
            let images: std::collections::BTreeSet<_> = images.filter_map(blob).collect();
            document = self.json(images.first().filter(|_| images.len() == 1).ok_or_else(
                || invalid("the index must have exactly one image, for one platform"),
            )?)?;
        }
        Ok(document)
    }

    /// Fails if a layer is missing, or differs from its digest.
    pub fn verify(&self) -> io::Result<()> {
        for (name, layer_id) in self.layers.iter().zip(&self.layer_ids) {
            let Some(expected) = self.stated_digest(name, layer_id)? else {
                continue;
            };
            if Digest::of_reader(&mut self.member(name)?)?.0.to_string() != expected {
                return Err(invalid(&format!("the layer {name} is corrupt")));
            }
        }
        Ok(())
    }

    /// The digest that the file `name` of a layer must have, if the archive states one.
    fn stated_digest<'a>(&self, name: &'a str, layer_id: &'a str) -> io::Result<Option<&'a str>> {
        Ok(if self.compression(name)?.is_some() {
            name.strip_prefix("blobs/sha256/")
        } else {
            // The ID of a layer is the digest of its uncompressed form.
            Some(layer_id.trim_start_matches("sha256:"))
        })
    }

    /// The name of the compression of a layer, if it has one.
    fn compression(&self, name: &str) -> io::Result<Option<&'static str>> {
        let mut start = Vec::new();
        self.member(name)?.take(4).read_to_end(&mut start)?;
        let found = COMPRESSIONS
            .iter()
            .find(|(magic, _)| start.starts_with(magic));
        Ok(found.map(|(_, name)| *name))
    }

    pub fn id(&self) -> Digest {
        Digest::of(&self.config)
    }

    fn member(&self, name: &str) -> io::Result<io::Take<File>> {
        let Some(members) = &self.members else {
            let file = File::open(self.path.join(name))
                .map_err(|error| invalid(&format!("{name}: {error}")))?;
            let size = file.metadata()?.len();
            return Ok(file.take(size));
        };
        let found = match members.get(name) {
            Some(Member::Link(target)) => members.get(target),
            other => other,
        };
        let Some(&Member::Range(offset, size)) = found else {
            return Err(invalid(&format!("the archive lacks {name}")));
        };
        let mut file = File::open(&self.path)?;
        if offset.saturating_add(size) > file.metadata()?.len() {
            return Err(invalid("the archive is truncated"));
        }
        file.seek(SeekFrom::Start(offset))?;
        Ok(file.take(size))
    }

    fn bytes(&self, name: &str) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.member(name)?
            .take(MAX_JSON_BYTES)
            .read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn json<T: DeserializeOwned>(&self, name: &str) -> io::Result<T> {
        serde_json::from_slice(&self.bytes(name)?)
            .map_err(|error| invalid(&format!("{name}: {error}")))
    }

    /// Writes an archive whose first `known` layers are empty files. An engine does not read the layers that it has.
    pub(super) fn write(&self, tag: &str, known: usize, output: impl Write) -> io::Result<()> {
        let mut archive = tar::Builder::new(output);
        let (config, names) = (
            format!("{}.json", self.id()),
            (0..self.layers.len())
                .map(|index| format!("{index}.tar"))
                .collect::<Vec<_>>(),
        );
        let manifest =
            json!([{ "Config": config, "RepoTags": [tag], "Layers": names }]).to_string();
        for (name, mut bytes) in [
            ("manifest.json", manifest.as_bytes()),
            (&config, &self.config),
        ] {
            append(&mut archive, name, bytes.len() as u64, &mut bytes)?;
        }
        for (index, (name, layer)) in names.iter().zip(&self.layers).enumerate() {
            let mut content = self.member(layer)?;
            content.set_limit(if index < known { 0 } else { content.limit() });
            append(&mut archive, name, content.limit(), &mut content)?;
        }
        archive.finish()
    }

    /// Writes an OCI archive without the first `known` layers. containerd finds those by their digests, and would keep an
    /// empty file as the layer.
    pub(super) fn write_oci(&self, tag: &str, known: usize, output: impl Write) -> io::Result<()> {
        let (mut archive, mut layers) = (tar::Builder::new(output), Vec::new());
        for (index, (name, layer_id)) in self.layers.iter().zip(&self.layer_ids).enumerate() {
            let digest = match self.stated_digest(name, layer_id)? {
                Some(digest) => digest.to_owned(),
                None => Digest::of_reader(&mut self.member(name)?)?.0.to_string(),
            };
            let kind = match self.compression(name)? {
                Some(compression) => format!("layer.v1.tar+{compression}"),
                None => "layer.v1.tar".to_owned(),
            };
            let content = self.member(name)?;
            layers.push(descriptor(&kind, &digest, content.limit()));
            if index >= known {
                append(
                    &mut archive,
                    &format!("blobs/sha256/{digest}"),
                    content.limit(),
                    content,
                )?;
            }
        }
        let manifest = json!({
            "schemaVersion": 2,
            "mediaType": format!("{MEDIA_TYPE_PREFIX}manifest.v1+json"),
            "config": append_blob(&mut archive, "config.v1+json", &self.config)?,
            "layers": layers,
        });
        let mut entry = append_blob(
            &mut archive,
            "manifest.v1+json",
            manifest.to_string().as_bytes(),
        )?;
        entry.insert("annotations", json!({ "io.containerd.image.name": tag }));
        for (name, document) in [
            (
                "index.json",
                json!({ "schemaVersion": 2, "manifests": [entry] }),
            ),
            ("oci-layout", json!({ "imageLayoutVersion": "1.0.0" })),
        ] {
            let text = document.to_string();
            append(&mut archive, name, text.len() as u64, text.as_bytes())?;
        }
        archive.finish()
    }
}

type Descriptor = BTreeMap<&'static str, Value>;

fn descriptor(kind: &str, digest: &str, size: u64) -> Descriptor {
    BTreeMap::from([
        ("mediaType", format!("{MEDIA_TYPE_PREFIX}{kind}").into()),
        ("digest", format!("sha256:{digest}").into()),
        ("size", size.into()),
    ])
}

fn append(
    archive: &mut tar::Builder<impl Write>,
    name: &str,
    size: u64,
    content: impl Read,
) -> io::Result<()> {
    let mut header = tar::Header::new_gnu();
    header.set_entry_type(tar::EntryType::Regular);
    header.set_mode(0o644);
    header.set_size(size);
    archive.append_data(&mut header, name, content)
}

fn append_blob(
    archive: &mut tar::Builder<impl Write>,
    kind: &str,
    bytes: &[u8],
) -> io::Result<Descriptor> {
    let (digest, size) = (Digest::of(bytes).to_string(), bytes.len() as u64);
    append(archive, &format!("blobs/sha256/{digest}"), size, bytes)?;
    Ok(descriptor(kind, &digest, size))
}

fn members(path: &Path) -> io::Result<BTreeMap<String, Member>> {
    let (mut archive, mut members) = (tar_file::open(path)?, BTreeMap::new());
    for entry in archive.entries_with_seek()?.take(MAX_MEMBERS) {
        let entry = entry?;
        let name = |bytes: &[u8]| {
            String::from_utf8_lossy(bytes)
                .trim_start_matches(['.', '/'])
                .to_owned()
        };
        let link = entry
            .link_name_bytes()
            .map(|target| Member::Link(name(&target)));
        members.insert(
            name(&entry.path_bytes()),
            link.unwrap_or(Member::Range(entry.raw_file_position(), entry.size())),
        );
    }
    Ok(members)
}
