//! The size of a machine, which is also the name of its type.

use quorate_manifest::units::Bytes;

/// The size of a machine. libvirt has no machine types, so the type's name is the size.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::libvirt) struct MachineSize {
    pub(in crate::libvirt) vcpus: u32,
    pub(in crate::libvirt) memory_kib: u64,
}

/// The advice on how to write a machine type.
pub(in crate::libvirt) const TYPE_FORMAT_FIX: &str =
    "write it as virtual CPUs and memory: `2x4GiB` is 2 CPUs and 4 GiB";

impl MachineSize {
    /// Parses `2x4GiB`. The final `B` is optional, as in Kubernetes.
    pub(in crate::libvirt) fn parse(text: &str) -> Option<Self> {
        let (vcpus, memory) = text.split_once('x')?;
        let vcpus: u32 = vcpus.parse().ok().filter(|&count| count > 0)?;
        let memory: Bytes = memory.strip_suffix('B').unwrap_or(memory).parse().ok()?;
        // Less memory than a kernel needs means that the unit is wrong.
        (memory.0 >= 16 << 20).then_some(Self {
            vcpus,
            memory_kib: memory.0 / 1024,
        })
    }

    pub(super) fn text(self) -> String {
        format!("{}x{}B", self.vcpus, Bytes(self.memory_kib * 1024))
    }
}
