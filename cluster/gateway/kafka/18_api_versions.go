package kafka

// ApiVersions, versions 0 to 5.
//
// The answer's header is that of version 0 in every version, so that a client can read it whatever it
// knows. An unknown version is answered in version 0 with UNSUPPORTED_VERSION and the range of this key,
// and the client asks again. v3 is flexible and brings the client's name and version, which must look
// like ones. It also brings features: transaction.version is at 2, so that clients which know it end their
// epoch with every transaction and add no partitions themselves (KIP-890). Only v4 may be told of a range that
// begins at 0. v5 may name the cluster and the node that the client expects; a mismatch makes it bootstrap again (KIP-1242).
//
// A client that has left TLS out is answered as helps it most. The Java client without SASL would connect again until its time is
// up: it is told of the keys of a login only, and fails at once. Others are led on to their login, which tells them why. Where there
// is none the connection ends here, at which librdkafka and franz-go ask whether TLS is missing.

import (
	"regexp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	apiVersionsSoftware int16 = 3
	apiVersionsFromZero int16 = 4

	javaClient = "apache-kafka-java"

	wireRebootstrapRequired int16 = 129
)

// softwareName is what KIP-511 takes for a client's name and version.
var softwareName = regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$`)

func (c *conn) apiVersions(k *call, body []byte) error {
	req := kmsg.NewPtrApiVersionsRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	r := kmsg.NewPtrApiVersionsResponse()
	named := softwareName.MatchString(req.ClientSoftwareName) &&
		softwareName.MatchString(req.ClientSoftwareVersion)
	switch node := c.s.port.Identity(); {
	case c.login.plainText && req.ClientSoftwareName == javaClient:
		for _, a := range served() {
			if a.key == keyApiVersions || ofSASL(a.key) {
				r.ApiKeys = append(r.ApiKeys, apiRange(&a))
			}
		}
	case c.login.plainText && c.s.o.Security.Authenticator == nil:
		return turnedAway{err: listener.ErrPlainText}
	case k.version >= apiVersionsSoftware && !named:
		r.ErrorCode = fault.InvalidRequest.Kafka()
	case (req.ClusterID == nil) != (req.NodeID == noNode):
		r.ErrorCode = fault.InvalidRequest.Kafka()
	case req.ClusterID != nil && (*req.ClusterID != node.ClusterID || req.NodeID != int32(node.Self)):
		r.ErrorCode = wireRebootstrapRequired
	default:
		c.announce(r, k.version, node)
	}
	k.answer = func(o *output) { o.message(r) }
	return nil
}

// unknownApiVersions answers a version that is not known. Of such a request nothing but its correlation
// can be read.
func (c *conn) unknownApiVersions(f *frame, k *call) error {
	f.skip(f.left)
	if f.err != nil {
		return f.err
	}
	k.version = 0
	r := kmsg.NewPtrApiVersionsResponse()
	r.ErrorCode = fault.UnsupportedVersion.Kafka()
	r.ApiKeys = append(r.ApiKeys, apiRange(apis[keyApiVersions]))
	k.answer = func(o *output) { o.message(r) }
	k.done()
	return c.enqueue(k)
}

func apiRange(a *api) kmsg.ApiVersionsResponseApiKey {
	r := kmsg.NewApiVersionsResponseApiKey()
	r.ApiKey, r.MinVersion, r.MaxVersion = a.key, a.min, a.max
	return r
}
