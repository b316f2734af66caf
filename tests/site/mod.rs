//! The site daemon.

mod admission;
mod crash;
mod example;
mod external_certificate;
mod external_clients;
mod faults;
mod gateway;
mod hostile_peer;
mod ingest;
mod ingest_epochs;
mod ingest_standard;
mod kubernetes;
mod limits;
mod own_certificate;
mod poll;
mod probe;
mod prometheus;
mod providers;
mod push;
mod renewal;
mod restart;
mod routing;
mod routing_overlay;
mod serve;
mod steering;
mod swim;
