# Makes vmlinux, initramfs and modules in the current directory. The argument is a kernel package of Debian, or the absolute
# path of one. The standard input is the first process of the initramfs.
set -euo pipefail
mkdir -p work/initramfs/{bin,modules}
cd work
cat >initramfs/init
chmod +x initramfs/init

download() { apt-get -qq -o APT::Sandbox::User=root download "$1" || { echo "cannot download $1: run apt-get update"; exit 1; }; }
case $1 in
/*) ln -s "$1" linux-image.deb ;;
*) download "$1" ;;
esac
download busybox-static
dpkg -x busybox-static*.deb busybox
cp "$(find busybox -type f -path '*bin/busybox')" initramfs/bin/
# A guest has no such devices, and their drivers are most of the package.
dpkg --fsys-tarfile linux-image*.deb | tar x --exclude={ethernet,gpu,iio,infiniband,media,scsi,sound,staging,usb,wireless}
[ -d lib ] || ln -s usr/lib lib
release=$(ls lib/modules)

# An emulated processor needs long to decompress, so it happens here. Linux' Documentation/arch/x86/boot.rst has the header.
find lib/modules/ -name '*.ko.xz' -exec unxz {} +
depmod -b . "$release"
header() { od -An -j "$1" -N "$2" -t "u$2" "boot/vmlinuz-$release"; }
setup_sects=$(header 0x1f1 1) payload_offset=$(header 0x248 4) payload_length=$(header 0x24c 4)
dd if="boot/vmlinuz-$release" of=payload status=none bs=1M iflag=skip_bytes,count_bytes \
	skip=$(((setup_sects + 1) * 512 + payload_offset)) count=$((payload_length - 4)) # the last bytes are the size
xzcat <payload >../vmlinux 2>/dev/null || zstdcat <payload >../vmlinux

# Only what the root file system needs, in the order of loading.
modprobe -d . -S "$release" --show-depends -a virtio_pci 9pnet_virtio 9p overlay | awk '$1 == "insmod" && !seen[$2]++ {print $2}' |
	while read -r module; do
		cp "$module" initramfs/modules/
		basename "$module"
	done >initramfs/modules/order
(cd initramfs && find . | bin/busybox cpio -o -H newc) >../initramfs
mv lib/modules ..
cd ..
rm -r work
