package kafka

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/aws"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/topology/connect"
)

// The values of sasl.mechanism.
const (
	mechanismPlain    = "plain"
	mechanismSCRAM256 = "scram-sha-256"
	mechanismSCRAM512 = "scram-sha-512"
	mechanismOAuth    = "oauthbearer"
	mechanismIAM      = "aws_msk_iam"
)

// The settings of aws_msk_iam have the names of the S3 connectors. As there, a connector never gets the node's own credentials: whoever
// may create one would then act with the node's role.
const (
	keyAccessKey    = "aws.access.key.id"
	keySecretKey    = "aws.secret.access.key"
	keySessionToken = "aws.session.token"
)

func iamKeys() []connect.Key {
	return []connect.Key{
		{Name: keyAccessKey, Doc: "the access key, for aws_msk_iam"},
		{Name: keySecretKey, Type: connect.Secret, Doc: "the secret of that key"},
		{Name: keySessionToken, Type: connect.Secret, Doc: "the token of a temporary key"},
	}
}

// mechanismOf is empty without SASL.
func mechanismOf(c connect.Config) string {
	if !strings.HasPrefix(c["security.protocol"], "sasl_") {
		return ""
	}
	return c["sasl.mechanism"]
}

func validateSASL(c connect.Config) []connect.Problem {
	chosen := c["sasl.mechanism"]
	byPassword := chosen != mechanismOAuth && chosen != mechanismIAM
	hasPassword := c["username"] != "" || c["password"] != ""
	switch mechanism := mechanismOf(c); {
	case mechanism == "" && !byPassword:
		return connect.Problemf("security.protocol", "has to be sasl_ssl or sasl_plaintext for sasl.mechanism %s", chosen)
	case mechanism == "" && hasPassword:
		return connect.Problemf("security.protocol", "has to be sasl_ssl or sasl_plaintext for password authentication")
	case !byPassword && hasPassword:
		return connect.Problemf("sasl.mechanism", "is %s, which takes no username and password: leave them out", chosen)
	case chosen != mechanismOAuth && setsAny(c, oauthKeys()):
		return connect.Problemf("sasl.mechanism", "has to be %s for the settings sasl.oauthbearer.*", mechanismOAuth)
	case chosen != mechanismIAM && setsAny(c, iamKeys()):
		return connect.Problemf("sasl.mechanism", "has to be %s for the settings aws.*", mechanismIAM)
	case mechanism == mechanismOAuth:
		return validateOAuth(c)
	case mechanism == mechanismIAM:
		return validateIAM(c)
	case mechanism != "" && (c["username"] == "" || c["password"] == ""):
		return connect.Problemf("password", "is needed, with username, for security.protocol %s", c["security.protocol"])
	}
	return nil
}

func setsAny(c connect.Config, keys []connect.Key) bool {
	return slices.ContainsFunc(keys, func(k connect.Key) bool { return c[k.Name] != "" })
}

func validateIAM(c connect.Config) []connect.Problem {
	if c[keyAccessKey] == "" || c[keySecretKey] == "" {
		return connect.Problemf(keySecretKey, "is needed, with %s, for %s: a connector does not use the node's role or environment",
			keyAccessKey, mechanismIAM)
	}
	for _, k := range iamKeys() {
		if messages.Escape(c[k.Name], " ") != c[k.Name] {
			return connect.Problemf(k.Name, "has a space or a line's end in it")
		}
	}
	return nil
}

// newMechanism takes settings that validateSASL has accepted. It returns nil without SASL.
func newMechanism(t connect.Task) (sasl.Mechanism, []connect.Problem) {
	c := t.Config
	switch mechanismOf(c) {
	case mechanismPlain:
		return plain.Auth{User: c["username"], Pass: c["password"]}.AsMechanism(), nil
	case mechanismSCRAM256:
		return scram.Auth{User: c["username"], Pass: c["password"]}.AsSha256Mechanism(), nil
	case mechanismSCRAM512:
		return scram.Auth{User: c["username"], Pass: c["password"]}.AsSha512Mechanism(), nil
	case mechanismOAuth:
		return newOAuth(t)
	case mechanismIAM:
		keys := aws.Auth{AccessKey: c[keyAccessKey], SecretKey: c[keySecretKey], SessionToken: c[keySessionToken], UserAgent: "millstream"}
		return iamMechanism{keys.AsManagedStreamingIAMMechanism()}, nil
	}
	return nil, nil
}

type iamMechanism struct{ sasl.Mechanism }

// Authenticate can fail only to find the region that the signature is for.
func (m iamMechanism) Authenticate(ctx context.Context, address string) (sasl.Session, []byte, error) {
	session, first, err := m.Mechanism.Authenticate(ctx, address)
	if err != nil {
		const advice = ": use the broker names that MSK lists, or start the node with AWS_REGION"
		return nil, nil, connect.Problem{Key: "bootstrap.servers", Message: err.Error() + advice}
	}
	return session, first, nil
}

// blame names the setting to check after a failure to connect. It leaves out what a broker says about credentials, which may quote them.
func blame(c connect.Config, err error) connect.Problem {
	if problem, ok := errors.AsType[connect.Problem](err); ok {
		return problem
	}
	network, _ := errors.AsType[*net.OpError](err)
	isTLSAlert := network != nil && network.Op == "remote error"
	isRejected := errors.Is(err, kerr.SaslAuthenticationFailed)
	switch mechanism := mechanismOf(c); {
	case isRejected && mechanism == mechanismOAuth:
		return connect.Problem{Key: keyExtensions, Message: "the other cluster rejects the token with these extensions: " +
			"Confluent Cloud needs logicalCluster and identityPoolId, and a pool whose filter matches the token"}
	case isRejected && mechanism == mechanismIAM:
		return connect.Problem{Key: keyAccessKey, Message: "the other cluster rejects this key: check its secret and session token, " +
			"that its policy allows kafka-cluster:Connect, and the node's clock"}
	case isRejected:
		return connect.Problem{Key: "password", Message: "the other cluster rejects these credentials"}
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return connect.Problem{Key: "sasl.mechanism", Message: "the other cluster does not have it"}
	case isTLSAlert:
		return connect.Problemf("tls.cert", "the other cluster ends the TLS handshake (%v): it may need a client certificate that it trusts",
			network.Err)[0]
	}
	return connect.Problem{Key: "bootstrap.servers", Message: err.Error()}
}
