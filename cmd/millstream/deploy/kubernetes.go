package deploy

import (
	"cmp"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
)

// Kubernetes describes a cluster as a StatefulSet. Quantities are whole numbers with Mi, Gi or Ti.
type Kubernetes struct {
	Cluster
	Namespace      string // empty: the one that the objects are applied to
	Storage        string // the volume of each node
	StorageClass   string // empty: the default one
	Memory         string // of each node
	Secret         string // an existing Secret with the key link.secret; empty: a new one is among the objects
	Secure         bool   // TLS and authentication, from a Secret with the files of `secure init`: Name-security, unless Secret is set
	ExternalDomain string // each pod gets a load balancer for Kafka clients, under its name in this domain; empty: none
}

const (
	maxPods = 100

	// With less, a node has no room for its caches, or for a log besides the disk space that it reserves.
	minMemoryMiB  = 512
	minStorageMiB = 1024
)

//go:embed kubernetes.yaml.tmpl
var kubernetesObjects string

// Text returns the objects as YAML. Unless k names a Secret or is secure, they include a Secret with a new random value. The
// error names each invalid value.
func (k Kubernetes) Text() (string, error) {
	if err := errors.Join(
		k.check(maxPods), namespace.checkGiven("namespace", k.Namespace), objectName.checkGiven("storage-class", k.StorageClass),
		objectName.checkGiven("secret", k.Secret), atLeast("storage", k.Storage, minStorageMiB), atLeast("memory", k.Memory, minMemoryMiB),
		domainName.checkGiven("external-domain", k.ExternalDomain), k.checkExposed(),
	); err != nil {
		return "", err
	}
	values := struct {
		Kubernetes
		Domain, Join, NewSecret string
		HeapMiB                 int64
		Pods                    []string
	}{Kubernetes: k, Domain: k.Name + "-members.$(POD_NAMESPACE).svc", HeapMiB: mebibytes(k.Memory) * 3 / 4}
	values.Join = k.join(func(i int) string { return fmt.Sprintf("%s-%d.%s", k.Name, i, values.Domain) })
	for i := range k.Members {
		values.Pods = append(values.Pods, fmt.Sprintf("%s-%d", k.Name, i))
	}
	if k.Secure {
		values.Secret = cmp.Or(k.Secret, k.Name+"-security")
	} else if k.Secret == "" {
		values.Secret, values.NewSecret = k.Name+"-link", rand.Text()
	}
	return fill(kubernetesObjects, values)
}

func (k Kubernetes) checkExposed() error {
	if k.ExternalDomain != "" && !k.Secure {
		return errors.New("--external-domain opens Kafka beyond the network of the pods, so it needs --secure")
	}
	return nil
}

func atLeast(option, value string, leastMiB int64) error {
	if err := quantity.check(option, value); err != nil {
		return err
	}
	if mebibytes(value) < leastMiB {
		return fmt.Errorf("--%s %s is less than the %dMi that a node needs", option, value, leastMiB)
	}
	return nil
}
