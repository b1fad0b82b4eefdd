//! Calls for networks and packet filters.

use super::procedure::Procedure;
use super::{
    HypervisorSession, LibvirtObject, RpcError, code, decode, decode_object, unless_missing,
};
use crate::libvirt::xdr::{XdrDecoder, XdrEncoder};
use crate::libvirt::xml::XmlElement;

impl HypervisorSession {
    pub(in crate::libvirt) async fn networks(&self) -> Result<Vec<LibvirtObject>, RpcError> {
        self.list(Procedure::ListAllNetworks, XdrEncoder::new(), decode_object)
            .await
    }

    pub(in crate::libvirt) async fn network(
        &self,
        name: &str,
    ) -> Result<Option<LibvirtObject>, RpcError> {
        self.lookup(Procedure::NetworkLookupByName, name, code::NO_NETWORK)
            .await
    }

    /// The XML for the next start; `None` if the network was deleted meanwhile.
    pub(in crate::libvirt) async fn network_xml(
        &self,
        object: &LibvirtObject,
    ) -> Result<Option<XmlElement>, RpcError> {
        let arguments = object.encode().u32(self.network_flags);
        self.read_xml(Procedure::NetworkGetXmlDesc, arguments, code::NO_NETWORK)
            .await
    }

    pub(in crate::libvirt) async fn is_network_active(
        &self,
        object: &LibvirtObject,
    ) -> Result<bool, RpcError> {
        let arguments = object.encode();
        let payload = self.read(Procedure::NetworkIsActive, arguments).await?;
        Ok(decode(&payload, XdrDecoder::i32)? != 0)
    }

    pub(in crate::libvirt) async fn define_network(
        &self,
        xml: &str,
    ) -> Result<LibvirtObject, RpcError> {
        let arguments = XdrEncoder::new().text(xml);
        let payload = self.call(Procedure::NetworkDefineXml, arguments).await?;
        decode(&payload, decode_object)
    }

    pub(in crate::libvirt) async fn start_network(
        &self,
        object: &LibvirtObject,
    ) -> Result<(), RpcError> {
        self.change(Procedure::NetworkCreate, object.encode()).await
    }

    pub(in crate::libvirt) async fn autostart_network(
        &self,
        object: &LibvirtObject,
    ) -> Result<(), RpcError> {
        let arguments = object.encode().i32(1);
        self.change(Procedure::NetworkSetAutostart, arguments).await
    }

    /// Stops a network. Succeeds if it is not running.
    pub(in crate::libvirt) async fn destroy_network(
        &self,
        object: &LibvirtObject,
    ) -> Result<(), RpcError> {
        let arguments = object.encode();
        let stopped = self.change(Procedure::NetworkDestroy, arguments).await;
        unless_missing(stopped, code::OPERATION_INVALID).map(drop)
    }

    pub(in crate::libvirt) async fn undefine_network(
        &self,
        object: &LibvirtObject,
    ) -> Result<(), RpcError> {
        let arguments = object.encode();
        let result = self.change(Procedure::NetworkUndefine, arguments).await;
        unless_missing(result, code::NO_NETWORK).map(drop)
    }

    /// All packet filters; `None` if the driver does not support them.
    pub(in crate::libvirt) async fn filters(&self) -> Result<Option<Vec<LibvirtObject>>, RpcError> {
        let procedure = Procedure::ListAllNwfilters;
        let list = self.list(procedure, XdrEncoder::new(), decode_object).await;
        unless_missing(list, code::NO_SUPPORT)
    }

    pub(in crate::libvirt) async fn filter_xml(
        &self,
        object: &LibvirtObject,
    ) -> Result<Option<XmlElement>, RpcError> {
        let arguments = object.encode().u32(0);
        self.read_xml(Procedure::NwfilterGetXmlDesc, arguments, code::NO_NWFILTER)
            .await
    }

    pub(in crate::libvirt) async fn define_filter(
        &self,
        xml: &str,
    ) -> Result<LibvirtObject, RpcError> {
        let arguments = XdrEncoder::new().text(xml);
        let payload = self.call(Procedure::NwfilterDefineXml, arguments).await?;
        decode(&payload, decode_object)
    }

    pub(in crate::libvirt) async fn undefine_filter(
        &self,
        object: &LibvirtObject,
    ) -> Result<(), RpcError> {
        let arguments = object.encode();
        let result = self.change(Procedure::NwfilterUndefine, arguments).await;
        unless_missing(result, code::NO_NWFILTER).map(drop)
    }
}
