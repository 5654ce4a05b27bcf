#!/bin/sh
# Installs the binaries of a quoin release, after verifying their checksum. It verifies a signature only with --signed-by or --key.
#
#   sh install.sh --prefix /opt/quoin --etcd-names
#
# --url         URL of the release directory; file:///... also works (default: the published release that this script is from)
# --version     version in the file names (default: the last part of the URL, without a leading v)
# --prefix      install into PREFIX/bin (default: /usr/local)
# --signed-by   URL of the GitHub repository whose release workflow must have signed SHA256SUMS; needs cosign 3.1.3 or later
# --key         public key (PEM) that must have signed SHA256SUMS; needs OpenSSL (version 3 for Ed25519 keys)
# --etcd-names  also install symlinks named etcd, etcdctl and etcdutl
set -eu

url='' # `tools/release build --source` fills this in.
published=$url version='' prefix=/usr/local key='' signer='' names=''
fail() { echo "install.sh: $*" >&2; exit 1; }
while [ $# -gt 0 ]; do
	case $1 in
	--url | --version | --prefix | --key | --signed-by)
		# An empty value, as from an unset variable, must not turn a verification off.
		[ -n "${2:-}" ] || fail "$1 needs a value"
		case $1 in --url) url=${2%/} published='' ;; --version) version=$2 ;; --prefix) prefix=$2 ;; --key) key=$2 ;; --signed-by) signer=$2 ;; esac
		shift 2
		;;
	--etcd-names) names=yes; shift ;;
	-h | --help) sed -n '2,/^set /{/^set /d;s/^# \{0,1\}//;p;}' "$0"; exit 0 ;;
	*) fail "unknown argument $1; see --help" ;;
	esac
done
[ -n "$url" ] || fail "--url is required, because this script is not from a published release; see --help"
if [ -z "$version" ]; then
	version=${url##*/}
	version=${version#v}
elif [ -n "$published" ]; then
	url=${published%/*}/v$version
fi

case $(uname -s) in
Linux) os=linux ;;
Darwin) os=darwin ;;
*) fail "this script does not support the operating system $(uname -s)" ;;
esac
case $(uname -m) in
x86_64 | amd64) arch=amd64 ;;
aarch64 | arm64) arch=arm64 ;;
ppc64le | s390x | riscv64) arch=$(uname -m) ;;
*) fail "there is no release for the architecture $(uname -m)" ;;
esac
name=quoin-$version-$os-$arch

tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
fetch() {
	if command -v curl >/dev/null 2>&1; then
		curl -fsSL -o "$tmp/$1" "$url/$1"
	else
		wget -q -O "$tmp/$1" "$url/$1"
	fi || fail "failed to download $url/$1${2:+; $2}"
}
sum() {
	if command -v sha256sum >/dev/null 2>&1; then sha256sum "$1"; else shasum -a 256 "$1"; fi | cut -d' ' -f1
}

fetch SHA256SUMS
if [ -n "$signer" ]; then
	command -v cosign >/dev/null 2>&1 || fail "--signed-by needs cosign 3.1.3 or later, which is not installed"
	# Earlier versions accept forged bundles (GHSA-fx35-mq7g-6g98).
	found=$(cosign version </dev/null 2>&1 | sed -n 's/^GitVersion: *v\{0,1\}//p')
	case $found in
	3.1.3-*) false ;;
	3.1.[3-9]* | 3.1.[1-9][0-9]* | 3.[2-9].* | 3.[1-9][0-9].* | [4-9].* | [1-9][0-9].*) ;;
	*) false ;;
	esac || fail "--signed-by needs cosign 3.1.3 or later, but its version is ${found:-unknown}; upgrade it"
	fetch SHA256SUMS.sigstore.json "for a release that is signed with a key, use --key"
	identity=${signer%/}/.github/workflows/release.yml@refs/tags/v$version
	cosign verify-blob --bundle "$tmp/SHA256SUMS.sigstore.json" --certificate-oidc-issuer https://token.actions.githubusercontent.com \
		--certificate-identity "$identity" "$tmp/SHA256SUMS" </dev/null ||
		fail "cosign could not verify that $identity signed SHA256SUMS; nothing was installed"
	echo "SHA256SUMS is signed by $identity"
fi
if [ -n "$key" ]; then
	fetch SHA256SUMS.sig "for a release from GitHub's workflow, use --signed-by"
	openssl base64 -d -A -in "$tmp/SHA256SUMS.sig" -out "$tmp/signature" </dev/null
	# The first command verifies ECDSA, which every OpenSSL version supports. The second verifies Ed25519.
	openssl dgst -sha256 -verify "$key" -signature "$tmp/signature" "$tmp/SHA256SUMS" >/dev/null 2>&1 ||
		openssl pkeyutl -verify -pubin -inkey "$key" -rawin -in "$tmp/SHA256SUMS" -sigfile "$tmp/signature" >/dev/null 2>&1 ||
		fail "SHA256SUMS is not signed by $key"
	echo "SHA256SUMS is signed by $key"
fi
[ -n "$signer$key" ] || echo "no signature was verified; use --signed-by or --key"
fetch "$name.tar.gz"
want=$(awk -v name="$name.tar.gz" '$2 == name { print $1 }' "$tmp/SHA256SUMS")
[ -n "$want" ] || fail "SHA256SUMS does not list $name.tar.gz"
got=$(sum "$tmp/$name.tar.gz")
[ "$got" = "$want" ] || fail "checksum mismatch for $name.tar.gz: expected $want, got $got; nothing was installed"

tar -xzf "$tmp/$name.tar.gz" -C "$tmp"
mkdir -p "$prefix/bin"
for program in quoin quoinctl quoinutl quoin-proxy quoin-backup quoin-lab; do
	# Older releases may lack these.
	case $program in quoin-backup | quoin-lab) [ -e "$tmp/$name/bin/$program" ] || continue ;; esac
	# Rename into place, because a running binary cannot be overwritten.
	cp "$tmp/$name/bin/$program" "$prefix/bin/.$program.new"
	chmod 755 "$prefix/bin/.$program.new"
	mv -f "$prefix/bin/.$program.new" "$prefix/bin/$program"
done
if [ -n "$names" ]; then
	ln -sf quoin "$prefix/bin/etcd"
	ln -sf quoinctl "$prefix/bin/etcdctl"
	ln -sf quoinutl "$prefix/bin/etcdutl"
fi
echo "installed quoin $version in $prefix/bin"
