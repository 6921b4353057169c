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
	Storage        string // the volume of each member
	StorageClass   string // empty: the default one
	Memory         string // of each member
	Secret         string // an existing Secret with the key link.secret; empty: a new one is among the objects
	Secure         bool   // TLS and logins, by a Secret that has the files of `secure init`; its name is Name-security unless Secret says
	ExternalDomain string // each pod gets a load balancer for Kafka's clients, as its name in this domain; empty: none
}

const (
	mostPods = 100

	// Below those a member has no room for its caches, or for a log beside what it keeps free.
	leastMemoryMiB  = 512
	leastStorageMiB = 1024
)

//go:embed kubernetes.yaml.tmpl
var kubernetesObjects string

// Text returns the objects as YAML. Unless k names a Secret or is secure, it has a new random one. The error names each wrong value.
func (k Kubernetes) Text() (string, error) {
	if err := errors.Join(
		k.check(mostPods), namespace.checkGiven("namespace", k.Namespace), objectName.checkGiven("storage-class", k.StorageClass),
		objectName.checkGiven("secret", k.Secret), atLeast("storage", k.Storage, leastStorageMiB), atLeast("memory", k.Memory, leastMemoryMiB),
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
		return fmt.Errorf("--%s %s is less than the %dMi that a member needs", option, value, leastMiB)
	}
	return nil
}
