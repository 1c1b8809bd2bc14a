/*
 * Creates a loop device and prints its number, or removes device NUMBER. Usage: loop-device [NUMBER]
 * Queue settings outlast "losetup -d", so a volume must not borrow one of the machine's devices.
 */
#include <fcntl.h>
#include <linux/loop.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>

int main(int argc, char **argv) {
  int control = open("/dev/loop-control", O_RDWR);
  if (control < 0) return perror("/dev/loop-control"), 1;
  int number = argc > 1 ? ioctl(control, LOOP_CTL_REMOVE, atol(argv[1])) : ioctl(control, LOOP_CTL_ADD, -1L);
  if (number < 0) return perror("loop device"), 1;
  if (argc == 1) printf("%d\n", number);
}
