//! The volumes of a virtual machine: a disk backed by a cloud image, and the cloud-init seed.

use super::error_class::disk_error;
use super::error_while;
use super::metadata::{machine_dir_name, owner_dir_name};
use super::session::{HypervisorSession, LibvirtObject};
use super::uri::LibvirtHost;
use super::xml::{XmlElement, element};
use quorate_adapter_contract::Owner;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use std::fs::File;
use std::io::Read as _;

/// The default disk size. Disks are thinly provisioned.
const DEFAULT_DISK_GIB: u64 = 20;

const DISK_SUFFIX: &str = ".qcow2";
const SEED_SUFFIX: &str = "-seed.img";

/// Returns the names of a machine's disk and seed volumes.
pub(super) fn names(owner: &Owner, id: &ResourceId) -> (String, String) {
    let stem = format!("{}-{}", owner_dir_name(owner), machine_dir_name(id));
    (
        format!("{stem}{DISK_SUFFIX}"),
        format!("{stem}{SEED_SUFFIX}"),
    )
}

/// Returns the part of a volume's name that identifies the machine, or `None` if the volume has another owner.
pub(super) fn machine_dir_of<'a>(prefix: &str, name: &'a str) -> Option<&'a str> {
    let rest = name.strip_prefix(prefix)?.strip_prefix('-')?;
    rest.strip_suffix(DISK_SUFFIX)
        .or_else(|| rest.strip_suffix(SEED_SUFFIX))
}

/// A cloud image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct VolumeImage {
    path: String,
    format: String,
    /// The virtual disk size in bytes.
    size: u64,
}

impl VolumeImage {
    /// Sets the size to that of a machine's disk, unless the image is already larger.
    pub(super) fn grown_to(mut self, gib: Option<u64>) -> Self {
        self.size = self.size.max(gib.unwrap_or(DEFAULT_DISK_GIB) << 30);
        self
    }
}

/// Finds an image: a volume in `pool` by name, a volume in any pool by path, or a file on this host.
pub(super) async fn find_image(
    session: &HypervisorSession,
    pool: &LibvirtObject,
    name: &str,
    host: &LibvirtHost,
) -> Result<VolumeImage, ApiError> {
    let action = format!("looking for the image {name}");
    let found = if name.starts_with('/') {
        session.volume_at(name).await
    } else {
        session.volume(pool, name).await
    };
    if let Some(volume) = found.map_err(error_while(&action))? {
        let xml = session
            .volume_xml(&volume)
            .await
            .map_err(error_while(&action))?;
        let image = XmlElement::parse(&xml).and_then(|xml| image_from_volume(&xml));
        return image.ok_or_else(|| ApiError::new(ErrorClass::Invalid, format!("{action}: {xml}")));
    }
    if name.starts_with('/') && *host == LibvirtHost::Local {
        return image_from_file(name).map_err(|error| disk_error(&action, &error));
    }
    let message = format!(
        "there is no image {name} in the pool {}: upload it to that pool",
        pool.name
    );
    Err(ApiError::new(ErrorClass::Invalid, message))
}

fn image_from_volume(xml: &XmlElement) -> Option<VolumeImage> {
    let target = xml.at("target")?;
    Some(VolumeImage {
        path: target.at("path")?.text.clone(),
        format: target.at("format")?.get("type")?.to_owned(),
        size: xml.at("capacity")?.text.parse().ok()?,
    })
}

/// Reads the format and size of an image file. A qcow2 file starts with `QFI\xfb` and has the disk size at offset 24;
/// any other file is a raw disk. Source: QEMU's `docs/interop/qcow2.txt`.
fn image_from_file(path: &str) -> std::io::Result<VolumeImage> {
    let mut head = Vec::with_capacity(32);
    let file = File::open(path)?;
    let length = file.metadata()?.len();
    file.take(32).read_to_end(&mut head)?;
    let is_qcow2 = head.len() == 32 && head.starts_with(b"QFI\xfb");
    let (format, size) = if is_qcow2 {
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

/// Creates the disk and seed volumes, replacing any existing ones.
pub(super) async fn create(
    session: &HypervisorSession,
    pool: &LibvirtObject,
    disk: &str,
    seed: &str,
    image: &VolumeImage,
    seed_data: &[u8],
) -> Result<(), ApiError> {
    remove(session, pool, disk, seed).await?;
    let action = format!("creating the volume {disk}");
    let created = session
        .create_volume(pool, &disk_document(disk, image))
        .await;
    created.map_err(error_while(&action))?;
    let action = format!("creating the volume {seed}");
    let created = session
        .create_volume(pool, &seed_document(seed, seed_data.len()))
        .await;
    let created = created.map_err(error_while(&action))?;
    session
        .upload(&created, seed_data)
        .await
        .map_err(error_while(&action))
}

/// Deletes the disk and seed volumes. Refreshes the pool first, because libvirt does not know about files that a crash
/// left in the pool's directory.
pub(super) async fn remove(
    session: &HypervisorSession,
    pool: &LibvirtObject,
    disk: &str,
    seed: &str,
) -> Result<(), ApiError> {
    let refreshed = session.refresh_pool(pool).await;
    refreshed.map_err(error_while(&format!("reading the pool {}", pool.name)))?;
    for name in [disk, seed] {
        let action = format!("deleting the volume {name}");
        let found = session.volume(pool, name).await;
        if let Some(volume) = found.map_err(error_while(&action))? {
            let deleted = session.delete_volume(&volume).await;
            deleted.map_err(error_while(&action))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn machine_dir_of_finds_the_machine_of_a_volume() {
        let owner = crate::libvirt::tests::owner("shop", 7);
        let (disk, seed) = names(&owner, &ResourceId::new("shop/w/1"));
        for name in [&disk, &seed] {
            assert_eq!(
                machine_dir_of(&owner_dir_name(&owner), name),
                Some("shop_w_1"),
                "{name}"
            );
        }
        let other = Owner { uid: 8, ..owner };
        assert_eq!(machine_dir_of(&owner_dir_name(&other), &disk), None);
        assert_eq!(
            machine_dir_of(&owner_dir_name(&other), "debian.qcow2"),
            None
        );
    }

    #[test]
    fn image_from_file_reads_format_and_size() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name).display().to_string();
        let mut head = b"QFI\xfb\0\0\0\x03".to_vec();
        head.resize(24, 0);
        head.extend((30_u64 << 30).to_be_bytes());
        std::fs::write(path("a"), &head).unwrap();
        std::fs::write(path("b"), [0; 512]).unwrap();
        let [a, b] = ["a", "b"].map(|name| image_from_file(&path(name)).unwrap());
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
        assert!(image_from_file(&path("none")).is_err());
    }
}
