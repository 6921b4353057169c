// Package mqtt has the connectors mqtt-source and mqtt-sink, which speak MQTT 5 with QoS 1.
//
// Invariants: a message is acknowledged only when a topic has it, and in the order of arrival. Every session that the source has
// ever opened is read by one of its tasks, because the broker goes on giving it a share.
//
// It must not know a member.
package mqtt
