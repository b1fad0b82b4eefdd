//! Numeric IDs that the models share. Each kind has its own type, so that IDs cannot be mixed up.

/// Defines an ID that serves as a list index, and as part of the key of a random number stream.
macro_rules! id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
        pub struct $name(pub u16);

        impl $name {
            /// The ID for this list index.
            #[inline]
            #[must_use]
            pub const fn at(index: usize) -> Self {
                Self(index as u16)
            }
        }

        impl From<$name> for usize {
            #[inline]
            fn from(id: $name) -> Self {
                Self::from(id.0)
            }
        }

        impl From<$name> for u64 {
            #[inline]
            fn from(id: $name) -> Self {
                Self::from(id.0)
            }
        }
    };
}

id! {
    /// An endpoint of the network. Most are machines, and a replacement machine gets a new ID. The others are the
    /// orchestrator, client sites, and DNS providers.
    EndpointId
}

id! {
    /// A listener of a load balancer: one of the ports that it forwards.
    ListenerId
}

id! {
    /// A record set: one DNS name at one provider.
    RecordId
}
