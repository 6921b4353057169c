// Package mqtt has the connectors mqtt-source and mqtt-sink, which speak MQTT 5 with QoS 1.
//
// Invariants: a message is acknowledged only once it is in a topic, and in order of arrival. Every session that the source has
// ever opened is read by one of its tasks, because the broker keeps giving it a share of the messages.
//
// The package must not depend on a node.
package mqtt
