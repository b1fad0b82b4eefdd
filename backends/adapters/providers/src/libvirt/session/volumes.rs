//! Calls for storage pools and volumes.

use super::procedure::Procedure;
use super::{HypervisorSession, LibvirtObject, RpcError, code, decode, log, unless_missing};
use crate::libvirt::xdr::{XdrDecoder, XdrEncoder, XdrError};
use std::time::Instant;

/// A storage volume, as the protocol refers to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::libvirt) struct VolumeRef {
    pub(in crate::libvirt) pool: String,
    pub(in crate::libvirt) name: String,
    pub(in crate::libvirt) key: String,
}

impl VolumeRef {
    fn encode(&self) -> XdrEncoder {
        XdrEncoder::new()
            .text(&self.pool)
            .text(&self.name)
            .text(&self.key)
    }
}

fn decode_volume(decoder: &mut XdrDecoder<'_>) -> Result<VolumeRef, XdrError> {
    Ok(VolumeRef {
        pool: decoder.text()?,
        name: decoder.text()?,
        key: decoder.text()?,
    })
}

impl HypervisorSession {
    pub(in crate::libvirt) async fn pool(
        &self,
        name: &str,
    ) -> Result<Option<LibvirtObject>, RpcError> {
        self.lookup(Procedure::PoolLookupByName, name, code::NO_STORAGE_POOL)
            .await
    }

    /// Makes libvirt rescan the pool's directory.
    pub(in crate::libvirt) async fn refresh_pool(
        &self,
        pool: &LibvirtObject,
    ) -> Result<(), RpcError> {
        self.read(Procedure::PoolRefresh, pool.encode().u32(0))
            .await
            .map(drop)
    }

    pub(in crate::libvirt) async fn volumes(
        &self,
        pool: &LibvirtObject,
    ) -> Result<Vec<VolumeRef>, RpcError> {
        self.list(Procedure::PoolListAllVolumes, pool.encode(), decode_volume)
            .await
    }

    pub(in crate::libvirt) async fn volume(
        &self,
        pool: &LibvirtObject,
        name: &str,
    ) -> Result<Option<VolumeRef>, RpcError> {
        let arguments = pool.encode().text(name);
        let payload = self.read(Procedure::VolLookupByName, arguments).await;
        let payload = unless_missing(payload, code::NO_STORAGE_VOL)?;
        payload
            .map(|payload| decode(&payload, decode_volume))
            .transpose()
    }

    /// The volume with this path, in any pool.
    pub(in crate::libvirt) async fn volume_at(
        &self,
        path: &str,
    ) -> Result<Option<VolumeRef>, RpcError> {
        let arguments = XdrEncoder::new().text(path);
        let payload = self.read(Procedure::VolLookupByPath, arguments).await;
        let payload = unless_missing(payload, code::NO_STORAGE_VOL)?;
        payload
            .map(|payload| decode(&payload, decode_volume))
            .transpose()
    }

    pub(in crate::libvirt) async fn volume_xml(
        &self,
        volume_ref: &VolumeRef,
    ) -> Result<String, RpcError> {
        self.read_text(Procedure::VolGetXmlDesc, volume_ref.encode().u32(0))
            .await
    }

    pub(in crate::libvirt) async fn create_volume(
        &self,
        pool: &LibvirtObject,
        xml: &str,
    ) -> Result<VolumeRef, RpcError> {
        let arguments = pool.encode().text(xml).u32(0);
        let payload = self.call(Procedure::VolCreateXml, arguments).await?;
        decode(&payload, decode_volume)
    }

    pub(in crate::libvirt) async fn delete_volume(
        &self,
        volume_ref: &VolumeRef,
    ) -> Result<(), RpcError> {
        let arguments = volume_ref.encode().u32(0);
        let result = self.change(Procedure::VolDelete, arguments).await;
        unless_missing(result, code::NO_STORAGE_VOL).map(drop)
    }

    /// Writes `data` at the start of a volume.
    pub(in crate::libvirt) async fn upload(
        &self,
        volume_ref: &VolumeRef,
        data: &[u8],
    ) -> Result<(), RpcError> {
        let arguments = volume_ref.encode().u64(0).u64(data.len() as u64).u32(0);
        let started = Instant::now();
        let upload = Procedure::VolUpload;
        let connection = &self.connection;
        let result = connection.upload(upload as i32, arguments.into_bytes(), data);
        let result = result.await;
        let error = result.as_ref().err();
        log(upload, Some(&volume_ref.name), started, error);
        result
    }
}
