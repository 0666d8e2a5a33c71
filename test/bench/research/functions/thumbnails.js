/** Makes thumbnails of a photograph in typed arrays. Size: its side, 4 bytes a pixel; it is read once for each of five. */
const size = Number(process.argv.at(-1));
const photo = new Uint8ClampedArray(size * size * 4);
for (let i = 0; i < photo.length; i++) photo[i] = Math.imul(i, 2_654_435_761) >>> 24;
let sum = 0;
for (const factor of [2, 3, 4, 6, 8]) {
  const side = Math.floor(size / factor);
  const small = new Uint8ClampedArray(side * side * 4);
  for (let y = 0; y < side; y++)
    for (let x = 0; x < side; x++)
      for (let channel = 0; channel < 4; channel++) {
        let light = 0;
        for (let dy = 0; dy < factor; dy++)
          for (let dx = 0; dx < factor; dx++)
            light += photo[((y * factor + dy) * size + x * factor + dx) * 4 + channel];
        small[(y * side + x) * 4 + channel] = light / (factor * factor);
      }
  sum += small[small.length >> 1];
}
console.log(sum);
