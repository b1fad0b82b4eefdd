//! Calls for networks and packet filters.

use super::procedure::Procedure;
use super::{
    HypervisorSession, LibvirtObject, RpcError, code, decode, decode_object, unless_missing,
};
use crate::libvirt::xdr::{XdrDecoder, XdrEncoder};

impl HypervisorSession {
    pub(in crate::libvirt) async fn networks(&self) -> Result<Vec<LibvirtObject>, RpcError> {
        self.list(Procedure::ListAllNetworks, XdrEncoder::new(), decode_object)
            .await
    }

    pub(in crate::libvirt) async fn network(
        &self,
        name: &str,
    ) -> Result<Option<LibvirtObject>, RpcError> {
        let missing_code = code::NO_NETWORK;
        self.lookup(Procedure::NetworkLookupByName, name, missing_code)
            .await
    }

    /// The XML for the next start; `None` if the network was deleted meanwhile.
    pub(in crate::libvirt) async fn network_xml(
        &self,
        object: &LibvirtObject,
    ) -> Result<Option<String>, RpcError> {
        let arguments = object.encode().u32(self.network_flags);
        let text = self
            .read_text(Procedure::NetworkGetXmlDesc, arguments)
            .await;
        unless_missing(text, code::NO_NETWORK)
    }

    pub(in crate::libvirt) async fn is_network_active(
        &self,
        object: &LibvirtObject,
    ) -> Result<bool, RpcError> {
        let payload = self
            .read(Procedure::NetworkIsActive, object.encode())
            .await?;
        Ok(decode(&payload, XdrDecoder::i32)? != 0)
    }

    pub(in crate::libvirt) async fn define_network(
        &self,
        xml: &str,
    ) -> Result<LibvirtObject, RpcError> {
        let arguments = XdrEncoder::new().text(xml);
        decode(
            &self.change(Procedure::NetworkDefineXml, arguments).await?,
            decode_object,
        )
    }

    pub(in crate::libvirt) async fn start_network(
        &self,
        object: &LibvirtObject,
    ) -> Result<(), RpcError> {
        self.change(Procedure::NetworkCreate, object.encode())
            .await
            .map(drop)
    }

    pub(in crate::libvirt) async fn autostart_network(
        &self,
        object: &LibvirtObject,
    ) -> Result<(), RpcError> {
        let arguments = object.encode().i32(1);
        self.change(Procedure::NetworkSetAutostart, arguments)
            .await
            .map(drop)
    }

    /// Stops a network. Succeeds if it is not running.
    pub(in crate::libvirt) async fn destroy_network(
        &self,
        object: &LibvirtObject,
    ) -> Result<(), RpcError> {
        let stopped = self
            .change(Procedure::NetworkDestroy, object.encode())
            .await;
        unless_missing(stopped, code::OPERATION_INVALID).map(drop)
    }

    pub(in crate::libvirt) async fn undefine_network(
        &self,
        object: &LibvirtObject,
    ) -> Result<(), RpcError> {
        let result = self
            .change(Procedure::NetworkUndefine, object.encode())
            .await;
        unless_missing(result, code::NO_NETWORK).map(drop)
    }

    /// All packet filters; `None` if the driver does not support them.
    pub(in crate::libvirt) async fn filters(&self) -> Result<Option<Vec<LibvirtObject>>, RpcError> {
        let list = self
            .list(
                Procedure::ListAllNwfilters,
                XdrEncoder::new(),
                decode_object,
            )
            .await;
        unless_missing(list, code::NO_SUPPORT)
    }

    pub(in crate::libvirt) async fn filter_xml(
        &self,
        object: &LibvirtObject,
    ) -> Result<Option<String>, RpcError> {
        let text = self
            .read_text(Procedure::NwfilterGetXmlDesc, object.encode().u32(0))
            .await;
        unless_missing(text, code::NO_NWFILTER)
    }

    pub(in crate::libvirt) async fn define_filter(
        &self,
        xml: &str,
    ) -> Result<LibvirtObject, RpcError> {
        let arguments = XdrEncoder::new().text(xml);
        decode(
            &self.change(Procedure::NwfilterDefineXml, arguments).await?,
            decode_object,
        )
    }

    pub(in crate::libvirt) async fn undefine_filter(
        &self,
        object: &LibvirtObject,
    ) -> Result<(), RpcError> {
        let result = self
            .change(Procedure::NwfilterUndefine, object.encode())
            .await;
        unless_missing(result, code::NO_NWFILTER).map(drop)
    }
}
