//! Volumes of virtual machines: a disk on top of a cloud image, and the seed for cloud-init.

use super::error_class::disk_error;
use super::error_while;
use super::metadata::{machine_folder, owner_folder};
use super::session::{HypervisorSession, LibvirtObject, VolumeRef};
use super::uri::LibvirtHost;
use super::xml::{XmlElement, element};
use quorate_adapter_contract::Owner;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use std::fs::File;
use std::io::Read as _;

/// The default size of a disk. It uses only the space that is written.
const DEFAULT_DISK_GIB: u64 = 20;

const DISK_SUFFIX: &str = ".qcow2";
const SEED_SUFFIX: &str = "-seed.img";

/// The names of a machine's disk and seed.
pub(super) fn names(owner: &Owner, id: &ResourceId) -> (String, String) {
    let stem = format!("{}-{}", owner_folder(owner), machine_folder(id));
    (
        format!("{stem}{DISK_SUFFIX}"),
        format!("{stem}{SEED_SUFFIX}"),
    )
}

/// The machine's part of a volume's name; `None` for volumes of other owners.
pub(super) fn machine_folder_of<'a>(prefix: &str, name: &'a str) -> Option<&'a str> {
    let rest = name.strip_prefix(prefix)?.strip_prefix('-')?;
    rest.strip_suffix(DISK_SUFFIX)
        .or_else(|| rest.strip_suffix(SEED_SUFFIX))
}

/// A cloud image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct VolumeImage {
    path: String,
    format: String,
    /// The size of its disk in bytes.
    size: u64,
}

impl VolumeImage {
    /// Returns the image with the size of a machine's disk, which is never smaller than its own.
    pub(super) fn grown_to(mut self, gib: Option<u64>) -> Self {
        self.size = self.size.max(gib.unwrap_or(DEFAULT_DISK_GIB) << 30);
        self
    }
}

/// An image is a volume of the pool by its name, a volume of any pool by its path, or a file on
/// this host.
pub(super) async fn image(
    session: &HypervisorSession,
    pool: &LibvirtObject,
    name: &str,
    place: &LibvirtHost,
) -> Result<VolumeImage, ApiError> {
    let doing = format!("looking for the image {name}");
    let found = if name.starts_with('/') {
        session.volume_at(name).await
    } else {
        session.volume(pool, name).await
    };
    if let Some(volume) = found.map_err(error_while(&doing))? {
        let xml = session
            .volume_xml(&volume)
            .await
            .map_err(error_while(&doing))?;
        let read = XmlElement::parse(&xml).and_then(|xml| of_volume(&xml));
        return read.ok_or_else(|| ApiError::new(ErrorClass::Invalid, format!("{doing}: {xml}")));
    }
    if name.starts_with('/') && *place == LibvirtHost::Local {
        return of_file(name).map_err(|error| disk_error(&doing, &error));
    }
    let message = format!(
        "there is no image {name} in the pool {}: upload it to that pool",
        pool.name
    );
    Err(ApiError::new(ErrorClass::Invalid, message))
}

fn of_volume(xml: &XmlElement) -> Option<VolumeImage> {
    let target = xml.at("target")?;
    Some(VolumeImage {
        path: target.at("path")?.text.clone(),
        format: target.at("format")?.get("type")?.to_owned(),
        size: xml.at("capacity")?.text.parse().ok()?,
    })
}

/// A qcow2 file begins with `QFI\xfb` and has the disk's size at offset 24; any other file is the
/// disk itself. Source: QEMU's `docs/interop/qcow2.txt`.
fn of_file(path: &str) -> std::io::Result<VolumeImage> {
    let mut head = Vec::with_capacity(32);
    let file = File::open(path)?;
    let length = file.metadata()?.len();
    file.take(32).read_to_end(&mut head)?;
    let qcow2 = head.len() == 32 && head.starts_with(b"QFI\xfb");
    let (format, size) = if qcow2 {
        let size = head[24..].try_into().expect("eight bytes");
        ("qcow2", u64::from_be_bytes(size))
    } else {
        ("raw", length)
    };
    Ok(VolumeImage {
        path: path.to_owned(),
        format: format.to_owned(),
        size,
    })
}

fn disk_document(name: &str, image: &VolumeImage) -> String {
    let format = |kind: &str| element("format").with_attribute("type", kind);
    element("volume")
        .with_children([
            element("name").with_text(name),
            element("capacity")
                .with_attribute("unit", "bytes")
                .with_text(image.size),
            element("allocation").with_text(0),
            element("target").with_children([format("qcow2")]),
            element("backingStore").with_children([
                element("path").with_text(&image.path),
                format(&image.format),
            ]),
        ])
        .write()
}

fn seed_document(name: &str, size: usize) -> String {
    element("volume")
        .with_children([
            element("name").with_text(name),
            element("capacity")
                .with_attribute("unit", "bytes")
                .with_text(size),
            element("target").with_children([element("format").with_attribute("type", "raw")]),
        ])
        .write()
}

/// Creates both volumes from the start.
pub(super) async fn make(
    session: &HypervisorSession,
    pool: &LibvirtObject,
    disk: &str,
    seed: &str,
    image: &VolumeImage,
    content: &[u8],
) -> Result<(), ApiError> {
    remove(session, pool, disk, seed).await?;
    let doing = format!("creating the volume {disk}");
    let made = session
        .create_volume(pool, &disk_document(disk, image))
        .await;
    made.map_err(error_while(&doing))?;
    let doing = format!("creating the volume {seed}");
    let made = session
        .create_volume(pool, &seed_document(seed, content.len()))
        .await;
    let made = made.map_err(error_while(&doing))?;
    session
        .upload(&made, content)
        .await
        .map_err(error_while(&doing))
}

/// Deletes both volumes. libvirt reads the pool's folder first, because it does not know files that
/// a crash left there.
pub(super) async fn remove(
    session: &HypervisorSession,
    pool: &LibvirtObject,
    disk: &str,
    seed: &str,
) -> Result<(), ApiError> {
    let refreshed = session.refresh_pool(pool).await;
    refreshed.map_err(error_while(&format!("reading the pool {}", pool.name)))?;
    for name in [disk, seed] {
        let doing = format!("deleting the volume {name}");
        let found: Option<VolumeRef> = session
            .volume(pool, name)
            .await
            .map_err(error_while(&doing))?;
        if let Some(volume) = found {
            session
                .delete_volume(&volume)
                .await
                .map_err(error_while(&doing))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn machine_folder_of_finds_the_machine_of_a_volume() {
        let owner = Owner {
            cluster: "shop".to_owned(),
            uid: 7,
            provider: "a".to_owned(),
        };
        let (disk, seed) = names(&owner, &ResourceId::new("shop/w/1"));
        for name in [&disk, &seed] {
            assert_eq!(
                machine_folder_of(&owner_folder(&owner), name),
                Some("shop_w_1"),
                "{name}"
            );
        }
        let other = Owner { uid: 8, ..owner };
        assert_eq!(machine_folder_of(&owner_folder(&other), &disk), None);
        assert_eq!(
            machine_folder_of(&owner_folder(&other), "debian.qcow2"),
            None
        );
    }

    #[test]
    fn of_file_reads_format_and_size() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name).display().to_string();
        let mut head = b"QFI\xfb\0\0\0\x03".to_vec();
        head.resize(24, 0);
        head.extend((30_u64 << 30).to_be_bytes());
        std::fs::write(path("a"), &head).unwrap();
        std::fs::write(path("b"), [0; 512]).unwrap();
        let (a, b) = (of_file(&path("a")).unwrap(), of_file(&path("b")).unwrap());
        assert_eq!((a.format.as_str(), a.size), ("qcow2", 30 << 30));
        assert_eq!((b.format.as_str(), b.size), ("raw", 512));
        let capacity = |image: &VolumeImage, gib| {
            let image = image.clone().grown_to(gib);
            let document = XmlElement::parse(&disk_document("d", &image)).unwrap();
            document.at("capacity").unwrap().text.clone()
        };
        assert_eq!(
            capacity(&a, None),
            (30_u64 << 30).to_string(),
            "a disk is never smaller than its image"
        );
        assert_eq!(capacity(&b, None), (20_u64 << 30).to_string());
        assert_eq!(capacity(&a, Some(100)), (100_u64 << 30).to_string());
        assert!(of_file(&path("none")).is_err());
    }
}
