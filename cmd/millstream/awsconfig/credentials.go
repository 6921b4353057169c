package awsconfig

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore/s3"
)

// Roles are the kinds of IAM roles.
var Roles = []string{"instance", "container", "web-identity"}

const (
	instanceMetadata = "http://169.254.169.254"
	containerAgent   = "http://169.254.170.2"

	// profileKeysLifetime makes a store read the profile again, since other programs rotate its keys.
	profileKeysLifetime = 2 * time.Minute
)

func (env environment) credentials(s Settings, p profile, c s3.Config) (s3.Credentials, error) {
	own := s3.Keys{AccessKeyID: s.AccessKeyID, SecretAccessKey: s.SecretAccessKey}
	variables := s3.Keys{
		AccessKeyID: env("AWS_ACCESS_KEY_ID"), SecretAccessKey: env("AWS_SECRET_ACCESS_KEY"), SessionToken: env("AWS_SESSION_TOKEN"),
	}
	switch {
	case s.Role != "" && own != s3.Keys{}:
		return nil, fault.New(fault.InvalidConfig, "s3.role and an access key are both set").WithHint("remove one of them")
	case s.Role != "":
		return env.role(s.Role, c)
	case own != s3.Keys{}:
		return staticKeys(own, "s3.access_key_id and s3.secret_access_key")
	case s.Profile == "" && variables != s3.Keys{}:
		return staticKeys(variables, "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	if _, err := p.keys(); err != nil {
		return nil, err
	}
	return func(context.Context) (s3.Keys, error) {
		current, err := env.readProfile(s.Profile)
		if err != nil {
			return s3.Keys{}, err
		}
		return current.keys()
	}, nil
}

func staticKeys(keys s3.Keys, names string) (s3.Credentials, error) {
	if keys.AccessKeyID == "" || keys.SecretAccessKey == "" {
		return nil, fault.New(fault.InvalidConfig, "the credentials for S3 are incomplete").WithHint("set both %s", names)
	}
	return s3.StaticKeys(keys), nil
}

func (p profile) keys() (s3.Keys, error) {
	const hint = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or s3.profile to a profile with keys, or s3.role to one of %s"
	for _, key := range []string{"role_arn", "sso_session", "sso_start_url", "credential_process"} {
		if p[key] != "" {
			return s3.Keys{}, fault.New(fault.InvalidConfig, "the AWS profile uses %s, which is not supported", key).
				WithHint(hint, strings.Join(Roles, ", "))
		}
	}
	keys := s3.Keys{
		AccessKeyID: p["aws_access_key_id"], SecretAccessKey: p["aws_secret_access_key"], SessionToken: p["aws_session_token"],
		Expires: time.Now().Add(profileKeysLifetime),
	}
	if keys.AccessKeyID == "" || keys.SecretAccessKey == "" {
		return s3.Keys{}, fault.New(fault.InvalidConfig, "there are no credentials for S3").WithHint(hint, strings.Join(Roles, ", "))
	}
	return keys, nil
}

func (env environment) role(kind string, c s3.Config) (s3.Credentials, error) {
	needs := func(what string) error {
		return fault.New(fault.InvalidConfig, "s3.role is %s, which needs %s", kind, what)
	}
	switch kind {
	case "instance":
		if strings.EqualFold(env("AWS_EC2_METADATA_DISABLED"), "true") {
			return nil, needs("the metadata service that AWS_EC2_METADATA_DISABLED forbids")
		}
		return s3.InstanceRole(cmp.Or(env("AWS_EC2_METADATA_SERVICE_ENDPOINT"), instanceMetadata)), nil
	case "container":
		endpoint := env("AWS_CONTAINER_CREDENTIALS_FULL_URI")
		if path := env("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"); path != "" {
			endpoint = containerAgent + "/" + strings.TrimPrefix(path, "/")
		}
		if endpoint == "" {
			return nil, needs("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI or AWS_CONTAINER_CREDENTIALS_FULL_URI")
		}
		return s3.ContainerRole(endpoint, env("AWS_CONTAINER_AUTHORIZATION_TOKEN"), env("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")), nil
	case "web-identity":
		arn, tokenFile := env("AWS_ROLE_ARN"), env("AWS_WEB_IDENTITY_TOKEN_FILE")
		if arn == "" || tokenFile == "" {
			return nil, needs("AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE")
		}
		endpoint := cmp.Or(env("AWS_ENDPOINT_URL_STS"), env("AWS_ENDPOINT_URL"), s3.AWSEndpoint("sts", c.Region))
		transport := &http.Transport{TLSClientConfig: c.TLS, Proxy: c.Proxy, DisableKeepAlives: true}
		return s3.WebIdentityRole(endpoint, arn, tokenFile, transport), nil
	}
	return nil, fault.New(fault.InvalidConfig, "s3.role %q is none of %s", kind, strings.Join(Roles, ", "))
}
