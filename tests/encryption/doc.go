// Package encryption judges encrypted objects from outside: the binary on SeaweedFS, with kcat, a decrypter in Python, and 0.3.0.
package encryption
