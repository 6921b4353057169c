package s3

// minio-go's provider for instance and container roles is not used: it reads the environment, and falls back from one kind of
// role to the next.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const maxCredentialBytes = 64 << 10

// InstanceRole returns the credentials of an EC2 instance's role, from the metadata service (IMDSv2) at endpoint. On EC2 that is
// http://169.254.169.254.
func InstanceRole(endpoint string) Credentials {
	const tokenHeader = "X-Aws-Ec2-Metadata-Token"
	latest := strings.TrimSuffix(endpoint, "/") + "/latest"
	roles := latest + "/meta-data/iam/security-credentials/"
	return func(ctx context.Context) (Keys, error) {
		token, err := fetch(ctx, http.MethodPut, latest+"/api/token", tokenHeader+"-Ttl-Seconds", "60")
		if err != nil {
			return Keys{}, err
		}
		role, err := fetch(ctx, http.MethodGet, roles, tokenHeader, token)
		if err != nil {
			return Keys{}, err
		}
		return decodeKeys(fetch(ctx, http.MethodGet, roles+url.PathEscape(role), tokenHeader, token))
	}
}

// ContainerRole returns the credentials of an ECS task or of EKS Pod Identity, from the agent's URL. The request is authorized
// with the content of tokenFile, or else with token; both may be empty.
func ContainerRole(endpoint, token, tokenFile string) Credentials {
	return func(ctx context.Context) (_ Keys, err error) {
		current := token
		if tokenFile != "" {
			if current, err = readToken(tokenFile); err != nil {
				return Keys{}, err
			}
		}
		return decodeKeys(fetch(ctx, http.MethodGet, endpoint, "Authorization", current))
	}
}

// WebIdentityRole returns the credentials that the STS at endpoint issues for the OpenID token in a file, as with IAM roles for
// Kubernetes service accounts. The transport may be nil.
func WebIdentityRole(endpoint, roleARN, tokenFile string, transport http.RoundTripper) Credentials {
	return func(ctx context.Context) (Keys, error) {
		sts := credentials.STSWebIdentity{
			Client: roleClient(transport), STSEndpoint: endpoint, RoleARN: roleARN,
			GetWebIDTokenExpiry: func() (*credentials.WebIdentityToken, error) {
				token, err := readToken(tokenFile)
				return &credentials.WebIdentityToken{Token: token}, err
			},
		}
		v, err := sts.RetrieveWithCredContext(&credentials.CredContext{Context: ctx})
		if err != nil {
			return Keys{}, fmt.Errorf("assume role %s: %w", roleARN, err)
		}
		return Keys{AccessKeyID: v.AccessKeyID, SecretAccessKey: v.SecretAccessKey, SessionToken: v.SessionToken, Expires: v.Expiration}, nil
	}
}

// readToken runs for every refresh, because Kubernetes rotates the file.
func readToken(file string) (string, error) {
	token, err := os.ReadFile(file)
	return strings.TrimSpace(string(token)), err
}

// roleClient follows no redirect, which would take the token elsewhere.
func roleClient(transport http.RoundTripper) *http.Client {
	if transport == nil {
		transport = &http.Transport{DisableKeepAlives: true}
	}
	return &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

func fetch(ctx context.Context, method, target, header, value string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, method, target, nil)
	if err != nil {
		return "", errors.New("the role's endpoint is not a URL")
	}
	if value != "" {
		request.Header.Set(header, value)
	}
	// Errors name only the host: on ECS, knowing the path is enough to get the keys.
	response, err := roleClient(nil).Do(request)
	if err != nil {
		return "", fmt.Errorf("the role's endpoint %s: %w", request.URL.Host, errors.Unwrap(err))
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("the role's endpoint %s responded with status %d", request.URL.Host, response.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxCredentialBytes))
	return strings.TrimSpace(string(body)), err
}

func decodeKeys(body string, err error) (Keys, error) {
	if err != nil {
		return Keys{}, err
	}
	var v struct {
		AccessKeyID, SecretAccessKey, Token string
		Expiration                          time.Time
	}
	if json.Unmarshal([]byte(body), &v) != nil { // its error may quote a secret
		return Keys{}, errors.New("the response of the role's endpoint has no keys")
	}
	return Keys{AccessKeyID: v.AccessKeyID, SecretAccessKey: v.SecretAccessKey, SessionToken: v.Token, Expires: v.Expiration}, nil
}
