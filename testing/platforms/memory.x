/* QEMU's board mps2-an386, a Cortex-M4. The heap is at the start of the RAM, and the stack grows down from its end. */
MEMORY {
  FLASH : ORIGIN = 0x00000000, LENGTH = 4M
  RAM : ORIGIN = 0x21000000, LENGTH = 16M
}
