//! Runs a vendor's model without sockets, for unit tests. Each test sets the time.

use crate::clock::ScaledCalendar;
use crate::cloud::{VendorModel, new_vendor_model};
use crate::faults::VendorFaults;
use crate::wire::{RequestFaults, VendorRequest, VendorResponse};
use crate::{FakeCloudObject, FakeCloudSettings, VendorFault, VendorFaultId};
use quorate_manifest::time::{Span, Time};
use quorate_model::random::Seed;
use serde_json::Value;

pub(crate) struct VendorTestAccount {
    pub(crate) cloud: Box<dyn VendorModel>,
    pub(crate) faults: VendorFaults,
    pub(crate) now: Time,
}

impl VendorTestAccount {
    pub(crate) fn with(settings: &FakeCloudSettings) -> Self {
        let calendar = ScaledCalendar {
            zero_ns: 1_790_000_000_000_000_000,
            speed: 1.0,
        };
        Self {
            cloud: new_vendor_model(settings, calendar),
            faults: VendorFaults::new(Seed(settings.seed)),
            now: Time::ZERO,
        }
    }

    pub(crate) fn wait(&mut self, secs: u64) {
        self.now += Span::from_secs(secs);
    }

    pub(crate) fn inject(&mut self, fault: VendorFault) -> VendorFaultId {
        self.faults.inject(self.now, fault)
    }

    pub(crate) fn objects(&mut self) -> Vec<FakeCloudObject> {
        self.cloud.at(self.now).cloud_objects()
    }

    pub(crate) fn send(
        &mut self,
        method: &str,
        path: &str,
        bearer: Option<&str>,
        body: Vec<u8>,
    ) -> VendorResponse {
        let (path, query) = path.split_once('?').unwrap_or((path, ""));
        let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
        let request = VendorRequest {
            method: method.to_owned(),
            path: path.to_owned(),
            query: pairs.map(|(n, v)| (n.to_owned(), v.to_owned())).collect(),
            headers: bearer
                .map(|token| ("authorization".to_owned(), format!("Bearer {token}")))
                .into_iter()
                .collect(),
            body,
        };
        self.handle(&request)
    }

    pub(crate) fn handle(&mut self, request: &VendorRequest) -> VendorResponse {
        let no_faults = RequestFaults::default();
        self.cloud
            .handle_request(self.now, request, &mut self.faults, &no_faults)
    }

    pub(crate) fn request(&mut self, method: &str, path: &str, body: &Value) -> (u16, Value) {
        let body = match body {
            Value::Null => Vec::new(),
            body => body.to_string().into_bytes(),
        };
        let response = self.send(method, path, Some("token"), body);
        (response.status, response.body.unwrap_or_default())
    }

    /// Sends a request without a body, and returns the status of the response.
    pub(crate) fn status(&mut self, method: &str, path: &str) -> u16 {
        self.request(method, path, &Value::Null).0
    }

    pub(crate) fn get(&mut self, path: &str) -> Value {
        let (status, body) = self.request("GET", path, &Value::Null);
        assert_eq!(status, 200, "GET {path}: {body}");
        body
    }

    /// Creates an object and returns the response's body.
    pub(crate) fn create(&mut self, path: &str, body: &Value) -> Value {
        let (status, response) = self.request("POST", path, body);
        assert!((201..=202).contains(&status), "POST {path}: {response}");
        response
    }
}
