// Package inprocess is the client.Transport for programs inside a node's process: the broker's port without a wire between.
//
// Each method converts a client's request into the port's, waits for the response, and converts that back. A transport acts as the node
// itself, to which no ACL applies; only one of TransportAs acts as a listener's client, and has only the methods that its port authorizes.
//
// It must not decide anything that a gateway would decide differently: rules belong behind the port.
package inprocess
